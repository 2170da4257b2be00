using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>
/// Hooks that let a layer above a consumer, such as a broadcast, identify each message's sender and insert disconnect and loss markers into
/// the message queue. Called from any thread.
/// </summary>
internal interface IReceiveHooks<T>
{
    /// <summary>The application's message type, which traces and status reports show instead of the wrapper type.</summary>
    Type MessageType { get; }

    /// <summary>Returns the codec for one producer's messages.</summary>
    IDatumCodec<T> GetCodec(PeerId producer);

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
    /// <summary>Dequeues the next message, or returns null if there is none. A message is never empty.</summary>
    byte[]? TakeMessage();

    /// <summary>Called when the connection closes.</summary>
    void OnClosed();
}
