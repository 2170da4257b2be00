using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>
/// Lets a layer above a consumer learn each message's sender and the position of disconnects in the queue. Called from any thread.
/// </summary>
internal interface IReceiveHooks<T>
{
    /// <summary>Returns the codec for one producer's messages.</summary>
    IDatumCodec<T> CodecOf(PeerId producer);

    /// <summary>Creates the marker that is queued after a connection's last message.</summary>
    T CreateDisconnectMarker(PeerId producer);

    /// <summary>Creates the marker that is queued in place of an oversized message.</summary>
    T CreateLossMarker(PeerId producer);

    /// <summary>Called when a connection is established. The upper layer sets the signal when it has a message for the producer.</summary>
    IBackChannel OnConnected(Link link, Signal wake);
}

/// <summary>The messages that the layer above a consumer sends to one producer.</summary>
internal interface IBackChannel
{
    /// <summary>The next message, which is never empty, or null.</summary>
    byte[]? TakeMessage();

    /// <summary>Called when the connection closes.</summary>
    void OnEnded();
}
