import java.util.*;
import javax.jms.*;

/** A JMS application for the tests. Arguments: core or qpid, host:port, user, password, and the prefix of the destinations. */
public class Peer {
  static final long PATIENCE = 120_000;
  static Session session;

  public static void main(String[] args) throws Exception {
    ConnectionFactory factory = args[0].equals("core")
        ? new org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory("tcp://" + args[1])
        : new org.apache.qpid.jms.JmsConnectionFactory("amqp://" + args[1]);
    String prefix = args[4];
    try (Connection connection = factory.createConnection(args[2], args[3])) {
      connection.start();
      session = connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
      int sent = send(prefix);
      System.out.println("> started");
      MessageConsumer back = session.createConsumer(session.createQueue(prefix + ".back"));
      for (int i = 0; i < sent; i++) {
        print("back", back.receive(PATIENCE));
      }
      print("selected", session.createConsumer(session.createQueue(prefix + ".typed"), "amount > 100").receive(PATIENCE));
      request(prefix);
      answer(prefix);
      publish(prefix);
    }
  }

  static int send(String prefix) throws JMSException {
    TextMessage text = session.createTextMessage("Gr\u00fc\u00dfe \ud83d\ude00");
    text.setJMSCorrelationID("order-4711");
    text.setJMSType("order");
    text.setJMSReplyTo(session.createTopic(prefix + ".answers"));
    text.setStringProperty("JMSXGroupID", "customer-1");
    text.setBooleanProperty("urgent", true);
    text.setByteProperty("tiny", (byte) -1);
    text.setShortProperty("small", (short) 300);
    text.setIntProperty("count", 7);
    text.setLongProperty("big", Long.MAX_VALUE);
    text.setFloatProperty("rate", 0.1f);
    text.setDoubleProperty("whole", 2.0);
    text.setStringProperty("term", "30 days");

    BytesMessage bytes = session.createBytesMessage();
    bytes.writeBytes(new byte[] {0, -1, 10});

    MapMessage map = session.createMapMessage();
    map.setString("name", "a<b");
    map.setInt("count", 7);
    map.setLong("big", 9007199254740993L);
    map.setFloat("rate", 0.1f);
    map.setDouble("nan", Double.NaN);
    map.setDouble("whole", 2.0);
    map.setBytes("blob", new byte[] {0, -1});
    map.setBoolean("paid", false);

    MapMessage letter = session.createMapMessage();
    letter.setChar("grade", 'A');

    StreamMessage stream = session.createStreamMessage();
    stream.writeInt(1);
    stream.writeString("two");

    List<Message> all = List.of(text, bytes, map, letter, stream, session.createObjectMessage("serialized"), session.createTextMessage(""), session.createMessage());
    MessageProducer producer = session.createProducer(session.createQueue(prefix + ".out"));
    for (Message message : all) {
      producer.send(message, DeliveryMode.PERSISTENT, 7, 0);
    }
    return all.size();
  }

  static void request(String prefix) throws JMSException {
    TemporaryQueue replies = session.createTemporaryQueue();
    TextMessage request = session.createTextMessage("ping");
    request.setJMSReplyTo(replies);
    session.createProducer(session.createQueue(prefix + ".requests")).send(request);
    Message reply = session.createConsumer(replies, "JMSCorrelationID IS NOT NULL").receive(PATIENCE);
    System.out.println("> reply " + reply.getBody(String.class) + " correlated=" + request.getJMSMessageID().equals(reply.getJMSCorrelationID()));
  }

  static void answer(String prefix) throws JMSException {
    Message question = session.createConsumer(session.createQueue(prefix + ".questions")).receive(PATIENCE);
    TextMessage answer = session.createTextMessage("answer to " + question.getBody(String.class));
    answer.setJMSCorrelationID(question.getJMSCorrelationID());
    session.createProducer(question.getJMSReplyTo()).send(answer);
  }

  static void publish(String prefix) throws JMSException {
    MessageConsumer news = session.createConsumer(session.createTopic(prefix + ".news"));
    MessageProducer producer = session.createProducer(session.createTopic(prefix + ".events"));
    for (String region : List.of("US", "EU")) {
      TextMessage event = session.createTextMessage("event in " + region);
      event.setStringProperty("region", region);
      producer.send(event);
    }
    System.out.println("> published");
    System.out.println("> news " + news.receive(PATIENCE).getBody(String.class));
  }

  static void print(String label, Message m) throws JMSException {
    String body = "none";
    // Artemis gives its core clients a TextMessage without text for an AMQP message without a body.
    if (m instanceof TextMessage text && text.getText() != null) {
      body = "text " + java.net.URLEncoder.encode(text.getText(), java.nio.charset.StandardCharsets.UTF_8);
    } else if (m instanceof BytesMessage) {
      body = "bytes " + Arrays.toString(m.getBody(byte[].class));
    } else if (m instanceof ObjectMessage object) {
      body = "object " + object.getObject();
    } else if (m instanceof StreamMessage stream) {
      body = "stream " + typed(stream.readObject()) + " " + typed(stream.readObject());
    } else if (m instanceof MapMessage map) {
      Map<String, String> fields = new TreeMap<>();
      for (Enumeration<?> names = map.getMapNames(); names.hasMoreElements(); ) {
        String name = (String) names.nextElement();
        fields.put(name, typed(map.getObject(name)));
      }
      body = "map " + fields;
    }
    Map<String, String> properties = new TreeMap<>();
    for (Enumeration<?> names = m.getPropertyNames(); names.hasMoreElements(); ) {
      String name = (String) names.nextElement();
      if (!name.matches("(JMSXDeliveryCount|JMS_AMQP|_AMQ|NATIVE_|Understudy).*")) {
        properties.put(name, typed(m.getObjectProperty(name)));
      }
    }
    Destination to = m.getJMSReplyTo();
    String replyTo = to instanceof Topic topic ? "topic:" + topic.getTopicName() : to instanceof javax.jms.Queue queue ? "queue:" + queue.getQueueName() : null;
    System.out.println("> " + label + " " + body + " " + properties + " " + m.getJMSCorrelationID() + " " + m.getJMSType() + " " + replyTo
        + " priority=" + m.getJMSPriority() + " persistent=" + (m.getJMSDeliveryMode() == DeliveryMode.PERSISTENT));
  }

  static String typed(Object value) {
    return value instanceof byte[] bytes ? Arrays.toString(bytes) : value.getClass().getSimpleName() + ":" + value;
  }
}
