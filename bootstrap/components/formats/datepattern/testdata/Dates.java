import java.text.SimpleDateFormat;
import java.util.*;

/** For each line "pattern|zone|language|milliseconds", prints the formatted time and what parsing it again gives. */
public class Dates {
    public static void main(String[] arguments) throws Exception {
        for (Scanner in = new Scanner(System.in); in.hasNextLine(); ) {
            String[] fields = in.nextLine().split("\\|");
            SimpleDateFormat format = new SimpleDateFormat(fields[0], Locale.forLanguageTag(fields[2]));
            format.setTimeZone(TimeZone.getTimeZone(fields[1]));
            format.set2DigitYearStart(new Date(0));
            String text = format.format(new Date(Long.parseLong(fields[3])));
            System.out.println(text + "|" + format.parse(text).getTime());
        }
    }
}
