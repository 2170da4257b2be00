using Mosaik.Primitives;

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
}
