using Mosaik.Codecs.Protocol;

namespace Mosaik.Collections.Protocol;

/// <summary>The deterministic state machine of a replicated set.</summary>
internal sealed class SetCore(ValueForm elements) : KeyedCore(elements)
{
    /// <summary>The command tags, which are part of the wire format.</summary>
    internal enum Command : uint
    {
        /// <summary>Removes everything.</summary>
        Clear = 0,

        /// <summary>Adds an element.</summary>
        Add = 1,

        /// <summary>Removes a list of elements.</summary>
        Remove = 2,

        /// <summary>Adds a list of elements.</summary>
        AddMany = 3,

        /// <summary>Carries a <see cref="SnapshotRequest"/>.</summary>
        TakeSnapshot = 4,
    }

    /// <inheritdoc/>
    public override uint SnapshotVariant => (uint)Command.TakeSnapshot;

    /// <inheritdoc/>
    public override int PackedParts => 1;

    /// <inheritdoc/>
    public override byte[] Exchange(StoredItem? expected, StoredItem? replacement) => replacement is null
        ? CommandWriter.EncodeMany<StoredItem>((uint)Command.Remove, [expected!], static (ref w, item) => w.Part(item, 0)) // at most one is null
        : CommandWriter.Encode((uint)Command.Add, replacement, static (ref w, item) => w.Part(item, 0));

    /// <inheritdoc/>
    protected override bool Run(uint variant, ref CommandReader command)
    {
        switch ((Command)variant)
        {
            case Command.Clear:
                Clear(ref command);
                return true;
            case Command.Add:
                Add(ref command);
                return true;
            case Command.Remove:
                RemoveKeys(ref command);
                return true;
            case Command.AddMany:
                for (var left = command.Count(); left > 0 && command.IsValid; left--)
                    Add(ref command);
                return true;
            default:
                return false;
        }
    }

    private void Add(ref CommandReader command)
    {
        var start = command.Position;
        var element = command.Key(Keys);
        if (!command.ShouldApply)
            return;
        var probe = new KeyProbe(element);
        if (!Items.TryFind(in probe, out var path, out _))
            Items.Insert(path, probe.Rank, command.Item(start, 1, element));
        else
            command.FailCondition();
    }
}
