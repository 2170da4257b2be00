using System.Buffers;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// The prefix of each command in a group that deduplicates calls. It is the byte <c>00</c> if the call has no id, or the byte <c>01</c>
/// followed by the id (docs/protocol/groups.md#repeatable-calls).
/// </summary>
internal static class CallEnvelope
{
    /// <summary>
    /// An id that is hashed into the signature (configuration fingerprint) of every state machine whose commands have this prefix.
    /// </summary>
    public static UniqueId Signature { get; } = UniqueId.From("mosaik.net/groups/repeatable-calls/1");

    public static void Write(UniqueId? id, IBufferWriter<byte> writer)
    {
        writer.Write([id is null ? (byte)0 : (byte)1]);
        if (id is { } callId)
            writer.Write(callId.AsSpan());
    }

    public static bool TryRead(ref ReadOnlySpan<byte> entry, out UniqueId? id)
    {
        id = null;
        if (entry.IsEmpty || entry[0] > 1)
            return false;
        var hasId = entry[0] == 1;
        entry = entry[1..];
        if (!hasId)
            return true;
        if (entry.Length < UniqueId.Length)
            return false;
        id = UniqueId.FromRaw(entry[..UniqueId.Length]);
        entry = entry[UniqueId.Length..];
        return true;
    }
}
