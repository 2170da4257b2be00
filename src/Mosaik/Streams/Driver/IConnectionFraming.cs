using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <summary>Lets a layer above a producer exchange messages with individual consumers. Called from any thread.</summary>
internal interface IConnectionFraming
{
    /// <summary>
    /// Called when a consumer subscribes. The preamble is sent first, followed by every message accepted after this call and possibly some
    /// earlier ones.
    /// </summary>
    /// <param name="link">The consumer's link.</param>
    /// <param name="backlog">Identifies the subscription as a recipient.</param>
    /// <param name="isAddressable">Whether the consumer has announced <see cref="StreamHandshake.AddressedMark"/>.</param>
    /// <param name="preamble">Receives the connection's preamble messages.</param>
    IFramedConnection Open(Link link, Backlog backlog, bool isAddressable, Queue<byte[]> preamble);
}

/// <summary>One connection of an <see cref="IConnectionFraming"/>.</summary>
internal interface IFramedConnection
{
    /// <summary>Called when the preamble has been written.</summary>
    void OnConnected();

    /// <summary>Called when the consumer sends a non-empty message.</summary>
    void OnMessage(ReadOnlySpan<byte> message);

    /// <summary>Returns the final message, which is sent after the stream has closed and all queued messages are written.</summary>
    /// <param name="hasWithdrawn">Whether messages that were waiting for buffer space were discarded.</param>
    byte[] Close(bool hasWithdrawn);

    /// <summary>Called when the connection closes, with the consumer's close code if it sent one.</summary>
    void OnEnded(CloseCode? remoteCode);
}
