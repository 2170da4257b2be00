using Mosaik.Quic;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>
/// Receives the events of a relay connection. Calls for one connection do not overlap. Implementations must not block or throw.
/// </summary>
internal interface IRelayListener
{
    /// <summary>Called when datagrams arrive.</summary>
    /// <param name="source">The sender's id, as reported by the relay.</param>
    /// <param name="ecn">The ECN codepoint of the datagrams.</param>
    /// <param name="segmentSize">Length of each datagram but the last.</param>
    /// <param name="datagrams">The concatenated datagrams. They are valid only during the call.</param>
    void OnReceived(ReadOnlySpan<byte> source, Ecn ecn, int segmentSize, ReadOnlySpan<byte> datagrams);

    /// <summary>Called when <see cref="IRelayConnection.IsConnected"/> changes.</summary>
    void OnStateChanged();
}
