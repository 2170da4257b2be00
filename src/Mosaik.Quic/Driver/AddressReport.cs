using System.Net;

namespace Mosaik.Quic.Driver;

/// <summary>The response of an address discovery server.</summary>
/// <param name="ObservedAddress">This endpoint's address as observed by the server.</param>
/// <param name="Certificates">The server's DER certificates. Only its possession of the first certificate's key has been verified.</param>
internal sealed record AddressReport(IPEndPoint ObservedAddress, IReadOnlyList<byte[]> Certificates);
