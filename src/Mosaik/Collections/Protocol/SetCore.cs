using Mosaik.Codecs.Protocol;

namespace Mosaik.Collections.Protocol;

/// <summary>The deterministic state machine of a replicated set. Each stored item has one part (encoded field): the element.</summary>
internal sealed class SetCore(CanonicalCodec elementCodec) : KeyedCore(elementCodec)
{
    /// <summary>The command tags, which are part of the wire format.</summary>
    internal enum Command : uint
    {
        Clear = 0,

        Add = 1,

        /// <summary>Removes a list of elements.</summary>
        Remove = 2,

        AddMany = 3,

        /// <summary>Carries a <see cref="SnapshotRequest"/>.</summary>
        TakeSnapshot = 4,
    }

    public override uint SnapshotCommandTag => (uint)Command.TakeSnapshot;

    // A nonzero count allows the items to stay serialized (packed) until they are accessed.
    public override int PackedPartCount => 1;

    /// <summary>Encodes the command that adds <paramref name="replacement"/> or, if that is null, removes <paramref name="expected"/>.</summary>
    public override byte[] EncodeReplacement(StoredItem? expected, StoredItem? replacement) => replacement is null
        ? CommandWriter.EncodeMany<StoredItem>((uint)Command.Remove, [expected!], static (ref w, item) => w.WritePart(item, 0)) // at most one is null
        : CommandWriter.Encode((uint)Command.Add, replacement, static (ref w, item) => w.WritePart(item, 0));

    protected override void Execute(uint tag, ref CommandReader command)
    {
        switch ((Command)tag)
        {
            case Command.Clear:
                Clear(ref command);
                break;
            case Command.Add:
                Add(ref command);
                break;
            case Command.Remove:
                RemoveKeys(ref command);
                break;
            case Command.AddMany:
                for (var remainingCount = command.ReadCount(); remainingCount > 0 && command.IsValid; remainingCount--)
                    Add(ref command);
                break;
        }
    }

    private void Add(ref CommandReader command)
    {
        var start = command.Position;
        var element = command.ReadKey(KeyCodec);
        if (!command.ShouldApply)
            return; // the command is malformed, or is only being validated
        var probe = new KeyProbe(element);
        if (!Items.TryFind(in probe, out var path, out _))
            Items.Insert(path, probe.Rank, command.CreateItem(start, partCount: 1, element));
        else
            command.FailCondition(); // records that the element was already present
    }
}
