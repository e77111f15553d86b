import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.*;
import java.net.*;
import java.util.*;
import java.util.concurrent.*;
import javax.xml.parsers.DocumentBuilderFactory;
import javax.xml.transform.*;
import javax.xml.transform.stream.*;
import org.w3c.dom.*;
import org.xml.sax.SAXException;

/**
 * Runs Saxon for saxon.go, which describes the requests and replies. It uses only JAXP, so that it does not depend on Saxon's version.
 * It must compile to one class file. As the ProxySelector of the process, it refuses every connection.
 */
public final class SaxonWorker extends ProxySelector {
    private static final String XSL = "http://www.w3.org/1999/XSL/Transform";
    private static final long TICK_MILLIS = 50, STACK_BYTES = 64 << 20;
    private static final int MAX_STYLESHEETS = 100, MAX_REPORT = 2000;

    /** What Saxon has printed for the current request: errors and xsl:message. */
    private final ByteArrayOutputStream report = new ByteArrayOutputStream();
    /** By key, the least recently used first. */
    private final Map<String, Templates> compiled = new LinkedHashMap<>(16, 0.75f, true);
    private final ExecutorService runner = Executors.newSingleThreadExecutor(task -> new Thread(null, task, "transform", STACK_BYTES));

    /** Reads on while a request runs, so that the process exits as soon as the node does. */
    public static void main(String[] arguments) throws Exception {
        newFactory(); // a missing jar is reported on the standard error
        DataInputStream in = new DataInputStream(System.in);
        DataOutputStream out = new DataOutputStream(new BufferedOutputStream(new FileOutputStream(FileDescriptor.out)));
        SaxonWorker worker = new SaxonWorker();
        ProxySelector.setDefault(worker);
        System.setErr(new PrintStream(worker.report, true, "UTF-8"));
        System.setOut(System.err);
        Executor answering = Executors.newSingleThreadExecutor();
        try {
            while (true) {
                byte[][] request = new byte[in.readInt()][];
                for (int i = 0; i < request.length; i++) {
                    in.readFully(request[i] = new byte[in.readInt()]);
                }
                answering.execute(() -> worker.answer(request, out));
            }
        } finally {
            Runtime.getRuntime().halt(1);
        }
    }

    @Override
    public List<Proxy> select(URI address) {
        throw new UncheckedIOException(new IOException(address + " is not local"));
    }

    @Override
    public void connectFailed(URI address, SocketAddress proxy, IOException failure) {}

    private static TransformerFactory newFactory() {
        TransformerFactory factory = TransformerFactory.newInstance("net.sf.saxon.TransformerFactoryImpl", null);
        // This disables xsl:result-document, and the access to the environment and to system properties.
        factory.setAttribute("http://saxon.sf.net/feature/allow-external-functions", false);
        return factory;
    }

    private void answer(byte[][] request, DataOutputStream out) {
        try {
            report.reset();
            byte[][] reply = withinTimeout(runner.submit(() -> run(request)), Long.parseLong(text(request[1])));
            out.writeInt(reply.length);
            for (byte[] field : reply) {
                out.writeInt(field.length);
                out.write(field);
            }
            out.flush();
        } catch (Throwable failure) {
            Runtime.getRuntime().halt(1);
        }
    }

    /** Counts time in ticks, so that a stall of the machine does not fail a message. */
    private byte[][] withinTimeout(Future<byte[][]> result, long millis) throws InterruptedException {
        while (millis > 0) {
            try {
                return result.get(TICK_MILLIS, TimeUnit.MILLISECONDS);
            } catch (TimeoutException running) {
                millis -= TICK_MILLIS;
            } catch (ExecutionException failed) {
                return describe(failed.getCause());
            }
        }
        return reply("timeout", "");
    }

    private byte[][] describe(Throwable failure) {
        String status = "failed";
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause instanceof OutOfMemoryError) {
                return reply("memory", "");
            }
            if (cause instanceof IOException || cause instanceof SAXException) {
                status = "unloaded";
            }
        }
        String printed = text(report.toByteArray()).replaceAll("\\s+", " "), reason = failure.getMessage() == null ? failure.toString() : failure.getMessage();
        String all = printed.contains(reason) ? printed : printed + " " + reason;
        return reply(status, all.substring(Math.max(0, all.length() - MAX_REPORT)).trim());
    }

    private byte[][] run(byte[][] request) throws Exception {
        String key = text(request[2]);
        switch (text(request[0])) {
            case "inspect":
                Set<String> lines = new LinkedHashSet<>();
                inspect(new URI(key), lines);
                return reply("ok", String.join("\n", lines));
            case "compile":
                if (compiled.get(key) == null) {
                    compiled.put(key, newFactory().newTemplates(new StreamSource(text(request[3]))));
                }
                if (compiled.size() > MAX_STYLESHEETS) {
                    compiled.remove(compiled.keySet().iterator().next());
                }
                return reply("ok", "");
            default:
                return compiled.containsKey(key) ? transform(compiled.get(key).newTransformer(), request) : reply("unknown", "");
        }
    }

    private static byte[][] transform(Transformer transformer, byte[][] request) throws TransformerException {
        for (int i = 4; i < request.length; i += 2) {
            transformer.setParameter(text(request[i]), text(request[i + 1]));
        }
        ByteArrayOutputStream output = new ByteArrayOutputStream();
        transformer.transform(new StreamSource(new ByteArrayInputStream(request[3])), new StreamResult(output));
        return new byte[][] {"ok".getBytes(UTF_8), output.toByteArray()};
    }

    private static void inspect(URI module, Set<String> lines) throws Exception {
        if (lines.add("module " + module)) {
            DocumentBuilderFactory parsers = DocumentBuilderFactory.newInstance();
            parsers.setNamespaceAware(true);
            parsers.setCoalescing(true);
            inspect(parsers.newDocumentBuilder().parse(module.toString()).getDocumentElement(), false, lines);
        }
    }

    private static void inspect(Element element, boolean expandsText, Set<String> lines) throws Exception {
        String instruction = XSL.equals(element.getNamespaceURI()) ? element.getLocalName() : "", href = element.getAttribute("href");
        if (instruction.matches("import|include") && !href.isEmpty()) {
            inspect(new URI(element.getBaseURI()).resolve(href.replace(" ", "%20")), lines);
        }
        if (instruction.equals("evaluate") || instruction.equals("source-document") && href.contains("{") || element.hasAttribute("for-each-source")) {
            lines.add("reads " + element.getTagName());
        }
        NamedNodeMap attributes = element.getAttributes();
        for (int i = 0; i < attributes.getLength(); i++) {
            expandsText |= attributes.item(i).getLocalName().equals("expand-text");
            addExpression(attributes.item(i).getNodeValue(), instruction.isEmpty(), lines);
        }
        for (Node child = element.getFirstChild(); child != null; child = child.getNextSibling()) {
            if (child instanceof Element) {
                inspect((Element) child, expandsText, lines);
            } else if (child instanceof Text && expandsText) {
                addExpression(child.getNodeValue(), true, lines);
            }
        }
    }

    private static void addExpression(String value, boolean isTemplate, Set<String> lines) {
        int start = isTemplate ? value.indexOf('{') : 0;
        if (start >= 0) {
            lines.add("expression " + value.substring(start).replaceAll("\\s+", " "));
        }
    }

    private static byte[][] reply(String status, String text) {
        return new byte[][] {status.getBytes(UTF_8), text.getBytes(UTF_8)};
    }

    private static String text(byte[] bytes) {
        return new String(bytes, UTF_8);
    }
}
