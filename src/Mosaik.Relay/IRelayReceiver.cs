using Mosaik.Quic;

namespace Mosaik.Relay;

/// <summary>
/// Receives events from relay clients. Calls from one client never overlap. Implementations must return quickly and not throw.
/// </summary>
internal interface IRelayReceiver
{
    /// <summary>Called when datagrams arrive.</summary>
    /// <param name="client">The relay client that received the datagrams. Replies can be sent through the same client.</param>
    /// <param name="source">
    /// The sender's 32-byte node id, as claimed by the relay. The sender is authenticated only later, by the QUIC handshake.
    /// </param>
    /// <param name="ecn">The ECN bits of the datagrams.</param>
    /// <param name="segmentSize">The length of every datagram except the last; 0 for a single datagram.</param>
    /// <param name="datagrams">The datagrams, back to back; valid during the call.</param>
    void OnReceived(RelayClient client, ReadOnlySpan<byte> source, Ecn ecn, int segmentSize, ReadOnlySpan<byte> datagrams);

    /// <summary>Called when the client connects, loses its connection or is rejected by the relay.</summary>
    void OnStateChanged(RelayClient client, RelayClientState state);
}
