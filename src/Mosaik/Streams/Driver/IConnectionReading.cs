using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>For what is built on a consumer: who has sent a datum, and where a connection has ended. Called from any thread.</summary>
internal interface IConnectionReading<T>
{
    /// <summary>Decodes what one producer sends.</summary>
    IDatumCodec<T> CodecOf(PeerId producer);

    /// <summary>What is queued behind the last datum of a connection.</summary>
    T EndOf(PeerId producer);

    /// <summary>What is queued in place of a datum that is too large.</summary>
    T LossOf(PeerId producer);

    /// <summary>A connection is established. The layer above sets the signal when it has a message for the producer.</summary>
    IBackChannel OnConnected(Link link, Signal wake);
}

/// <summary>The messages that the layer above a consumer sends to one producer.</summary>
internal interface IBackChannel
{
    /// <summary>The next message, which is never empty, or null.</summary>
    byte[]? TakeMessage();

    /// <summary>The connection has ended.</summary>
    void OnEnded();
}
