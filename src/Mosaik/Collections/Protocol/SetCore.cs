namespace Mosaik.Collections.Protocol;

/// <summary>A set: elements that are there once.</summary>
internal sealed class SetCore(ValueForm elements) : KeyedCore(elements)
{
    /// <summary>The commands.</summary>
    internal enum Command : uint
    {
        /// <summary>Removes everything.</summary>
        Clear = 0,

        /// <summary>An element.</summary>
        Add = 1,

        /// <summary>Elements.</summary>
        Remove = 2,

        /// <summary>Elements.</summary>
        AddMany = 3,

        /// <summary>Who asks, and when.</summary>
        TakeSnapshot = 4,
    }

    /// <inheritdoc/>
    public override uint SnapshotVariant => (uint)Command.TakeSnapshot;

    /// <inheritdoc/>
    public override int PackedParts => 1;

    /// <inheritdoc/>
    public override byte[] Exchange(StoredItem? expected, StoredItem? replacement) => replacement is null
        ? CommandWriter.EncodeMany<StoredItem>((uint)Command.Remove, [expected!], static (ref w, item) => w.Part(item, 0)) // one is an item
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
                for (var left = command.Count(); left > 0 && command.IsGood; left--)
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
        if (!command.Applies)
            return;
        var probe = new KeyProbe(element);
        if (!Items.TryFind(in probe, out var path, out _))
            Items.Insert(path, probe.Rank, command.Item(start, 1, element));
        else
            command.Miss();
    }
}
