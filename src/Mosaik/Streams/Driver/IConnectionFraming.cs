using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <summary>Lets a layer above a producer exchange messages with individual consumers. Called from any thread.</summary>
internal interface IConnectionFraming
{
    /// <summary>A consumer has subscribed. Every datum that is accepted after the call, and perhaps some from before, follows the first messages.</summary>
    /// <param name="link">The consumer's link.</param>
    /// <param name="backlog">Identifies the subscription as a recipient.</param>
    /// <param name="isAddressable">Whether the consumer has announced <see cref="StreamHandshake.AddressedMark"/>.</param>
    /// <param name="first">Receives the first messages of the connection.</param>
    IFramedConnection Open(Link link, Backlog backlog, bool isAddressable, Queue<byte[]> first);
}

/// <summary>One connection of an <see cref="IConnectionFraming"/>.</summary>
internal interface IFramedConnection
{
    /// <summary>The first messages have been written.</summary>
    void OnConnected();

    /// <summary>The consumer has sent a message that is not empty.</summary>
    void OnMessage(ReadOnlySpan<byte> message);

    /// <summary>The last message, when the stream is closed and all queued datums are written.</summary>
    /// <param name="hasWithdrawn">Whether datums that waited for buffer space were discarded.</param>
    byte[] Close(bool hasWithdrawn);

    /// <summary>The connection has ended, with the consumer's code if the consumer closed it.</summary>
    void OnEnded(CloseCode? remoteCode);
}
