using System.Net;

namespace Mosaik.Quic.Driver;

/// <summary>The response of an address discovery server, which reports a client's public address in the same way as a STUN server.</summary>
/// <param name="ObservedAddress">This endpoint's address as observed by the server.</param>
/// <param name="Certificates">
/// The server's DER-encoded certificate chain. The handshake proved that the server holds the first certificate's private key, but the
/// chain has not been validated.
/// </param>
internal sealed record AddressReport(IPEndPoint ObservedAddress, IReadOnlyList<byte[]> Certificates);
