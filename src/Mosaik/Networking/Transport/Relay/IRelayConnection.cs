using Mosaik.Quic;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>A connection to a relay.</summary>
internal interface IRelayConnection : IAsyncDisposable
{
    /// <summary>Whether the connection is established and the relay has admitted this node.</summary>
    bool IsConnected { get; }

    /// <summary>Starts checking that the relay is still reachable after the local addresses changed. Does not block.</summary>
    void OnNetworkChanged();

    /// <summary>
    /// Queues datagrams for the relay to forward. Returns false if they are dropped because the queue is full. Does not block.
    /// </summary>
    /// <param name="destination">The id of the receiver.</param>
    /// <param name="ecn">The ECN codepoint of the datagrams.</param>
    /// <param name="segmentSize">Length of each datagram but the last.</param>
    /// <param name="datagrams">The concatenated datagrams. They are copied.</param>
    bool TrySend(ReadOnlySpan<byte> destination, Ecn ecn, int segmentSize, ReadOnlySpan<byte> datagrams);
}
