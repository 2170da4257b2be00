using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <summary>
/// Hooks that let a layer above a producer, such as a broadcast, exchange messages with individual consumers. Called from any thread.
/// </summary>
internal interface IConnectionFraming
{
    /// <summary>
    /// The application's message type, which traces and status reports show instead of the type that holds the encoded messages.
    /// </summary>
    Type MessageType { get; }

    /// <summary>
    /// Called when a consumer subscribes. The consumer first receives the messages that this method adds to <paramref name="preamble"/>. It
    /// then receives every message that the producer accepts after this call, possibly preceded by some messages accepted earlier.
    /// </summary>
    /// <param name="link">The consumer's link.</param>
    /// <param name="backlog">The subscription's send queue, which also identifies it as a recipient.</param>
    /// <param name="preamble">Receives the connection's preamble messages.</param>
    IFramedConnection Open(Link link, Backlog backlog, Queue<byte[]> preamble);
}

/// <summary>One connection of an <see cref="IConnectionFraming"/>.</summary>
internal interface IFramedConnection
{
    /// <summary>Called when the preamble has been written.</summary>
    void OnConnected();

    /// <summary>Called when the consumer sends a non-empty message.</summary>
    void OnMessage(ReadOnlySpan<byte> message);

    /// <summary>Returns the final message, which is sent after the stream has closed and all queued messages are written.</summary>
    /// <param name="hasDiscardedMessages">Whether messages that were waiting for buffer space were discarded.</param>
    byte[] CreateFinalMessage(bool hasDiscardedMessages);

    /// <summary>Called when the connection closes, with the consumer's close code if it sent one.</summary>
    void OnClosed(CloseCode? remoteCode);
}
