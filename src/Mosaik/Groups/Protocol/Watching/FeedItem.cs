using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Watching;

/// <summary>What a reader of the change feed receives next: an applied command, or a gap.</summary>
/// <param name="Checkpoint">The reader's position after this item.</param>
/// <param name="Command">The encoded command with its headers, or null for a gap.</param>
/// <param name="Reply">The state machine's reply, if it has replies.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct FeedItem(GroupCheckpoint Checkpoint, byte[]? Command, object? Reply)
{
    public bool IsGap => Command is null;
}
