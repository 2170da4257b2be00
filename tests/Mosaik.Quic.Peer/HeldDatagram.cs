using System.Net;

namespace Mosaik.Quic.Peer;

/// <summary>A copy of a datagram in transit through the impaired network.</summary>
internal sealed record HeldDatagram(byte[] Bytes, IPEndPoint Remote, IPAddress? Local, Ecn Ecn);
