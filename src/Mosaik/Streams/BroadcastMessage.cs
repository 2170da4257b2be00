using System.Diagnostics.CodeAnalysis;
using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>What another node has said in a <see cref="Broadcast{T}"/>, or the news that something it said may have been lost.</summary>
/// <typeparam name="T">The datum.</typeparam>
[SuppressMessage("Performance", "CA1815", Justification = "two messages that say the same are two messages")]
public readonly struct BroadcastMessage<T>
{
    internal BroadcastMessage(PeerId from, T datum, bool isGap) => (From, Datum, IsGap) = (from, datum, isGap);

    /// <summary>The node that has said it, as its connection has proved.</summary>
    public PeerId From { get; }

    /// <summary>What it has said; the default of the type for a gap.</summary>
    public T Datum { get; }

    /// <summary>
    /// True: there is no datum, and something that <see cref="From"/> has said may have been lost. It comes behind the datums that were
    /// said before the loss, and before the next one of that node.
    /// </summary>
    public bool IsGap { get; }

    /// <inheritdoc/>
    public override string ToString() => IsGap ? $"{From:S}: a gap" : $"{From:S}: {Datum}";
}
