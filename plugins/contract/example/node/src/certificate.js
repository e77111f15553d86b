// The certificate of this process. Host and plugin each make one that lives as long as the process, and tell the other:
// the host in PLUGIN_CLIENT_CERT, the plugin in its handshake. Each trusts that one certificate and no other.
import { webcrypto } from 'node:crypto';

import 'reflect-metadata'; // x509 needs it, and before itself
import * as x509 from '@peculiar/x509';

// makeCertificate returns { certificate, key, der }: the first two in PEM, the last as the handshake has it.
export async function makeCertificate() {
  x509.cryptoProvider.set(webcrypto);
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  const day = 24 * 3600 * 1000;
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: 'CN=localhost, O=Understudy',
    notBefore: new Date(Date.now() - day), // clocks may be set back
    notAfter: new Date(Date.now() + 30 * 365 * day),
    signingAlgorithm: algorithm,
    keys,
    extensions: [
      // A host up to 0.5.0 asks for localhost, and takes the certificate for its own issuer.
      new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: 'localhost' }]),
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature | x509.KeyUsageFlags.keyCertSign, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth]),
    ],
  });
  const key = Buffer.from(await webcrypto.subtle.exportKey('pkcs8', keys.privateKey)).toString('base64');
  return {
    certificate: certificate.toString('pem'),
    key: `-----BEGIN PRIVATE KEY-----\n${key.replace(/.{64}/g, '$&\n')}\n-----END PRIVATE KEY-----\n`,
    der: Buffer.from(certificate.rawData).toString('base64').replace(/=+$/, ''), // without padding
  };
}
