using System.Net;

namespace Mosaik.Quic.Driver;

/// <summary>What a server of address discovery has said.</summary>
/// <param name="Seen">Where it sees the endpoint.</param>
/// <param name="Certificates">Its certificates in DER. It has the key of the first; nothing else about them is checked.</param>
internal sealed record AddressReport(IPEndPoint Seen, IReadOnlyList<byte[]> Certificates);
