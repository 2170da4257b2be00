namespace Mosaik.Streams.Driver;

/// <summary>For what is built on a producer: messages for one consumer alone, before and behind the datums. Called from any thread.</summary>
internal interface IConnectionFraming
{
    /// <summary>The first ones. Every datum that is accepted after the call, and perhaps some from before, follows them.</summary>
    IReadOnlyList<byte[]> Open();

    /// <summary>The last one, when the stream is closed and all datums were written.</summary>
    byte[] Close();
}
