using System.Net;
using Mosaik.Quic;

namespace Mosaik.Simulation.Quic;

/// <summary>A datagram in flight.</summary>
/// <param name="From">The apparent source address.</param>
/// <param name="To">The destination address.</param>
/// <param name="Bytes">The payload. Each delivery has its own copy, because packets are decrypted in place.</param>
/// <param name="Ecn">The ECN mark.</param>
/// <param name="IsFlipped">Whether a bit was flipped in transit.</param>
internal sealed record Datagram(IPEndPoint From, IPEndPoint To, byte[] Bytes, Ecn Ecn, bool IsFlipped);
