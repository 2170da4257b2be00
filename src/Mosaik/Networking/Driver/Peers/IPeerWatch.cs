using Mosaik.Networking.Protocol;

namespace Mosaik.Networking.Driver.Peers;

/// <summary>The failure detector's view of the process at the other end of a connection. Thread-safe.</summary>
internal interface IPeerWatch
{
    /// <summary>Raised when <see cref="IsPortReportedClosed"/> becomes true. Handlers must not block.</summary>
    event EventHandler? PortClosed;

    /// <summary>
    /// Whether the peer's host has reported a closed port, and the peer has not answered since. Unlike <see cref="PeerState.Exited"/>, this
    /// does not wait for a refutation, so it suits only steps that are harmless after a false report. It sends nothing.
    /// </summary>
    bool IsPortReportedClosed { get; }

    /// <summary>Returns the peer's state, and probes a quiet peer. Call this at least once per second while the state matters.</summary>
    /// <param name="probeDelay">How long the peer may be quiet before the first probe. Null means 500 ms.</param>
    PeerState Check(TimeSpan? probeDelay = null);
}
