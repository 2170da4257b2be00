namespace Mosaik.Collections.Protocol;

/// <summary>The deterministic state machine of a write-once value. The first write wins.</summary>
internal sealed class OnceCore : CollectionCore
{
    /// <summary>The command tags, which are part of the wire format.</summary>
    internal enum Command : uint
    {
        /// <summary>Stores a value unless one exists.</summary>
        Write = 0,

        /// <summary>Carries a <see cref="SnapshotRequest"/>.</summary>
        TakeSnapshot = 1,
    }

    public override uint SnapshotCommandTag => (uint)Command.TakeSnapshot;

    public override StoredItem? ReadItem(ref CommandReader reader, out ulong rank) => ReadSingleValue(ref reader, out rank);

    // A value that has been written can never be replaced.
    public override bool CanReplace(StoredItem? item) => item is null;

    // Encodes the change from one state to another, for example to merge after a network partition. No command
    // removes the value, so a removal is encoded as a write of the existing value.
    public override byte[] EncodeReplacement(StoredItem? expected, StoredItem? replacement) =>
        CommandWriter.Encode((uint)Command.Write, (replacement ?? expected)!, static (ref w, item) => w.WritePart(item, 0)); // at most one is null

    protected override void Execute(uint tag, ref CommandReader command)
    {
        var item = ReadItem(ref command, out _);
        // A single value needs no order, so its rank (sort key) is 0.
        if (item is not null && command.ShouldApply && Items.Count == 0)
            Items.Add(0, item);
        else
            command.FailCondition();
    }
}
