"""What every agent needs: the handshake, the gRPC server and the log. Use this file unchanged."""

import base64
import datetime
import json
import os
import signal
import sys
import threading
from concurrent import futures

import grpc
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from grpc_health.v1 import health, health_pb2, health_pb2_grpc
from grpc_reflection.v1alpha import reflection

from understudy.profiler.v1 import agent_pb2 as pb
from understudy.profiler.v1 import agent_pb2_grpc

COOKIE = "3a2f4a2b-an-understudy-waits-in-the-wings"
PROTOCOL_VERSION = "1"
MAX_MESSAGE = 80 << 20


class Agent(agent_pb2_grpc.AgentServiceServicer):
    """Answers the calls that an agent does not need. A subclass must implement Premain."""

    def Properties(self, request, context):
        return pb.PropertiesResponse()

    def Check(self, request, context):
        return pb.CheckResponse()

    def Before(self, request, context):
        return pb.BeforeResponse()

    def After(self, request, context):
        return pb.AfterResponse()

    def Steps(self, requests, context):
        """Acknowledges each batch of steps. The node counts unacknowledged steps as dropped."""
        received = 0
        for batch in requests:
            received += len(batch.events)
            yield pb.StepsResponse(received=received)

    def Shutdown(self, request, context):
        return pb.ShutdownResponse()


def setting(premain, key, default):
    """Returns the setting NAME.OPTION: from -agent:NAME=OPTION=VALUE, or else from the node's properties."""
    for option in premain.options.split(","):
        name, _, value = option.partition("=")
        if name.strip() == key.partition(".")[2]:
            return value.strip()
    return premain.properties.get(key, default)


def log(level, message, **fields):
    """Writes a line to the node's log. The level is debug, info, warn or error."""
    now = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="microseconds")
    sys.stderr.write(json.dumps({"@level": level, "@message": message, "@timestamp": now, **fields}) + "\n")


def serve(agent):
    """Serves the agent until the node stops it or exits. Print nothing to standard output before this call."""
    name = os.path.basename(sys.argv[0])
    if os.environ.get("UNDERSTUDY_PLUGIN") != COOKIE:
        sys.exit(f"{name} is a plugin of Understudy. Put it into the lib folder of a node, and start: bootstrap -agent:{name}")
    if PROTOCOL_VERSION not in os.environ["PLUGIN_PROTOCOL_VERSIONS"].split(","):
        sys.exit(f"{name} needs protocol version {PROTOCOL_VERSION}, which this node does not support")
    # These signals may reach the whole process group, and the node needs its plugins while it stops.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    if os.environ.get("UNDERSTUDY_PARENT_WATCH") == "stdin":
        threading.Thread(target=_exit_with_node, daemon=True).start()

    stopped = threading.Event()
    server = _new_server(agent, stopped)
    credentials, certificate = _new_credentials(name)
    socket = os.path.join(os.environ["PLUGIN_UNIX_SOCKET_DIR"], "plugin")
    server.add_secure_port("unix:" + socket, credentials)
    server.start()
    print(f"1|{PROTOCOL_VERSION}|unix|{socket}|grpc|{base64.b64encode(certificate).decode()}", flush=True)
    stopped.wait()
    server.stop(grace=0.5).wait()


def _exit_with_node():
    while os.read(sys.stdin.fileno(), 1):
        pass
    os._exit(1)


def _new_server(agent, stopped):
    """Returns a server with the agent, and the three services of every plugin."""
    server = grpc.server(futures.ThreadPoolExecutor(max_workers=32), options=[("grpc.max_receive_message_length", MAX_MESSAGE)])
    agent_pb2_grpc.add_AgentServiceServicer_to_server(agent, server)
    reflection.enable_server_reflection([pb.DESCRIPTOR.services_by_name["AgentService"].full_name], server)

    status = health.HealthServicer()
    status.set("plugin", health_pb2.HealthCheckResponse.SERVING)
    health_pb2_grpc.add_HealthServicer_to_server(status, server)

    def shutdown(request, context):
        stopped.set()
        return b""  # an empty message

    methods = {"Shutdown": grpc.unary_unary_rpc_method_handler(shutdown)}
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("plugin.GRPCController", methods)])
    return server


def _new_credentials(name):
    """Returns credentials that accept only the node, and their new certificate as DER."""
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
    now = datetime.datetime.now(datetime.timezone.utc)
    certificate = x509.CertificateBuilder(
        issuer_name=subject, subject_name=subject, public_key=key.public_key(), serial_number=x509.random_serial_number(),
        not_valid_before=now, not_valid_after=now + datetime.timedelta(days=365),
    ).sign(key, hashes.SHA256())
    pem = serialization.Encoding.PEM
    pair = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()), certificate.public_bytes(pem)
    credentials = grpc.ssl_server_credentials([pair], os.environ["PLUGIN_CLIENT_CERT"].encode(), require_client_auth=True)
    return credentials, certificate.public_bytes(serialization.Encoding.DER)
