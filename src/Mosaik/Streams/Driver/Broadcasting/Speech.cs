using System.Runtime.InteropServices;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Broadcasting;

namespace Mosaik.Streams.Driver.Broadcasting;

/// <summary>What waits to be read by a listener.</summary>
/// <param name="From">The speaker.</param>
/// <param name="Header">Of its message; null = there is none, or none that can be read.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Speech<T>(PeerId From, SpeechHeader? Header)
{
    /// <summary>The speaker's connection has ended.</summary>
    public bool IsEnd { get; init; }

    /// <summary>The datum that the header names was said before this node began to listen.</summary>
    public bool IsOld { get; init; }

    /// <summary>There is a datum, and the type has accepted it.</summary>
    public bool HasDatum { get; init; }

    public T? Datum { get; init; }
}
