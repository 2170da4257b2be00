using System.Diagnostics.CodeAnalysis;
using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>
/// An item received from a <see cref="Broadcast{T}"/>: either another node's message, or a gap marker indicating that messages from that
/// node may have been lost.
/// </summary>
/// <typeparam name="T">The message type.</typeparam>
[SuppressMessage("Performance", "CA1815", Justification = "messages with equal content are still distinct")]
public readonly struct BroadcastMessage<T>
{
    internal BroadcastMessage(PeerId from, T datum, bool isGap) => (From, Datum, IsGap) = (from, datum, isGap);

    /// <summary>The authenticated id of the sender.</summary>
    public PeerId From { get; }

    /// <summary>The message, or the default value of the type if <see cref="IsGap"/> is true.</summary>
    public T Datum { get; }

    /// <summary>
    /// Whether this is a gap marker instead of a message, meaning that messages from <see cref="From"/> may have been
    /// lost. The marker arrives after the messages sent before the loss, and before that node's next message.
    /// </summary>
    public bool IsGap { get; }

    /// <inheritdoc/>
    public override string ToString() => IsGap ? $"{From:S}: a gap" : $"{From:S}: {Datum}";
}
