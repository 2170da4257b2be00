using Mosaik.Networking.Protocol;

namespace Mosaik.Networking.Driver.Peers;

/// <summary>
/// Detects a silent peer of a custom transport, whose connections do not feed the <see cref="PeerMonitor"/>. The evidence is the byte
/// counters of the caller's streams, and the caller sends the probes in its own protocol. Not thread-safe.
/// </summary>
internal sealed class ByteCountWatch
{
    private readonly PeerStateCore.Connection _connection = new();
    private readonly PeerStateCore _core;
    private long _byteCount;

    public ByteCountWatch()
    {
        // With a single connection, the core treats acknowledged and received bytes alike.
        _core = new PeerStateCore(_ => (0, _byteCount));
        _core.Add(_connection);
    }

    /// <summary>Returns the peer's state, which is never <see cref="PeerState.Exited"/>. Call this at least once per second.</summary>
    /// <param name="byteCount">A number that grows when the peer acknowledges or sends data.</param>
    /// <param name="rtt">The round-trip time, or null if it is unknown.</param>
    /// <param name="now">The time.</param>
    /// <param name="shouldProbe">Whether the caller must send a message, which the peer's transport will acknowledge.</param>
    public PeerState Check(long byteCount, TimeSpan? rtt, TimeSpan now, out bool shouldProbe)
    {
        _byteCount = byteCount;
        return _core.Check(_connection, PeerStateCore.ProbeInterval, rtt ?? TimeSpan.Zero, now, out shouldProbe);
    }
}
