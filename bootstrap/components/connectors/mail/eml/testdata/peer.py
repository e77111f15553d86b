"""Writes mails, or reads one, with Python's package email, and prints what they contain as JSON."""
import base64
import email
import json
import sys
from email import policy
from email.header import Header
from email.message import EmailMessage
from email.mime.application import MIMEApplication
from email.mime.multipart import MIMEMultipart
from email.mime.text import MIMEText

NAMES = {"orders.csv": "us-ascii", "März, 2; 100%.csv": "iso-8859-1", "請求書.csv": "iso-2022-jp", "Счёт " * 20 + ".csv": "koi8-r"}
BYTES = bytes(range(256)) * 3


def b64(content):
    return base64.b64encode(content).decode()


def describe(raw, subject, files):
    return {"Raw": b64(raw), "Subject": subject, "Attachments": [{"Name": name, "Content": b64(content)} for name, content in files]}


def modern(name, encoding, rules):
    mail = EmailMessage()
    mail["From"], mail["Subject"] = '"Müller, J" <j@example.com>', name
    mail.set_content("text")
    mail.add_alternative("<img src='cid:logo'>", subtype="html")
    mail.get_payload()[1].add_related(b"logo", "image", "png", cid="<logo>", filename="logo.png", disposition="inline")
    text = "a;ü = \n" + "b" * 200 + "\n"
    mail.add_attachment(text, subtype="csv", charset="iso-8859-1", cte=encoding, filename=name)
    mail.add_attachment(BYTES, "application", "octet-stream", filename=name)
    raw = mail.as_bytes(policy=rules)
    read = email.message_from_bytes(raw, policy=policy.default)
    return describe(raw, name, [(name, part.get_payload(decode=True)) for part in read.iter_attachments()])


def legacy(name, charset):
    mail = MIMEMultipart()
    mail["From"], mail["Subject"] = "j@example.com", Header(name, charset)
    mail.attach(MIMEText("text"))
    part = MIMEApplication(BYTES)
    part.add_header("Content-Disposition", "attachment", filename=(charset, "", name))
    mail.attach(part)
    return describe(mail.as_bytes(unixfrom=True), name, [(name, BYTES)])


def write():
    mails = [legacy(name, charset) for name, charset in NAMES.items()]
    for name in NAMES:
        for encoding in "base64", "quoted-printable", "8bit":
            mails += [modern(name, encoding, rules) for rules in (policy.SMTP, policy.SMTPUTF8, policy.default)]
    return mails


def read():
    mail = email.message_from_bytes(sys.stdin.buffer.read(), policy=policy.strict)
    assert [(a.display_name, a.addr_spec) for a in mail["To"].addresses] == [("Müller, J", "j@example.com"), ("", "k@example.com")]
    result = describe(b"", mail["Subject"], [(part.get_filename(), part.get_payload(decode=True)) for part in mail.iter_attachments()])
    return result | {"Text": mail.get_body().get_content().replace("\r\n", "\n"), "Headers": sorted(name.lower() for name in mail)}


json.dump({"write": write, "read": read}[sys.argv[1]](), sys.stdout)
