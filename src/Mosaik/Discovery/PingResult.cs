namespace Mosaik.Discovery;

/// <summary>The response to a ping.</summary>
/// <param name="Entry">The peer's entry, newly signed for this response.</param>
/// <param name="Rtt">The round-trip time of the connection, or null if the transport does not measure it.</param>
public sealed record PingResult(SignedPeerEntry Entry, TimeSpan? Rtt);
