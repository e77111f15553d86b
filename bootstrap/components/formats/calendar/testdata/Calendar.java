import java.time.*;
import java.util.Scanner;

/** Reads lines of ZONE|SECONDS|PERIOD|DURATION, and writes the sum as seconds since 1970. */
public class Calendar {
    public static void main(String[] arguments) {
        for (Scanner in = new Scanner(System.in); in.hasNextLine(); ) {
            String[] fields = in.nextLine().split("\\|");
            ZonedDateTime start = Instant.ofEpochSecond(Long.parseLong(fields[1])).atZone(ZoneId.of(fields[0]));
            System.out.println(start.plus(Period.parse(fields[2])).plus(Duration.parse(fields[3])).toEpochSecond());
        }
    }
}
