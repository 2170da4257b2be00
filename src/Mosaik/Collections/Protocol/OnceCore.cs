namespace Mosaik.Collections.Protocol;

/// <summary>The state machine of a write-once value. If nodes race to write "a" and "b", all keep whichever comes first in the Raft log.</summary>
internal sealed class OnceCore : CollectionCore
{
    /// <summary>The command tags, which are part of the wire format.</summary>
    internal enum Command : uint
    {
        /// <summary>Stores a value unless one exists.</summary>
        Write = 0,

        /// <summary>Requests a snapshot of the state (<see cref="SnapshotRequest"/>). The base class handles this command.</summary>
        TakeSnapshot = 1,
    }

    public override uint SnapshotCommandTag => (uint)Command.TakeSnapshot;

    public override StoredItem? ReadItem(ref CommandReader reader, out ulong rank) => ReadSingleValue(ref reader, out rank);

    // If both sides of a network partition wrote a value, the merge asks whether it may overwrite one with the other. It may only fill an empty Once.
    public override bool CanReplace(StoredItem? item) => item is null;

    // Encodes a change for such a merge. Null means empty, and part 0 of an item is its value. From null to "a", the command is Write("a").
    // From "a" to null, it is also Write("a"), which then has no effect: no command can clear the value.
    public override byte[] EncodeReplacement(StoredItem? expected, StoredItem? replacement) =>
        CommandWriter.Encode((uint)Command.Write, (replacement ?? expected)!, static (ref w, item) => w.WritePart(item, 0)); // at most one is null

    protected override void Execute(uint tag, ref CommandReader command)
    {
        // The tag is always Write. ShouldApply is false if the command is malformed or is only being validated.
        var item = ReadItem(ref command, out _); // the discarded sort key (rank) is always 0, as in Add below
        if (item is not null && command.ShouldApply && Items.Count == 0)
            Items.Add(0, item);
        else
            command.FailCondition();
    }
}
