namespace Mosaik.Collections.Protocol;

/// <summary>One value, the first that was written.</summary>
internal sealed class OnceCore : CollectionCore
{
    /// <summary>The commands.</summary>
    internal enum Command : uint
    {
        /// <summary>A value, which counts if there is none.</summary>
        Write = 0,

        /// <summary>Who asks, and when.</summary>
        TakeSnapshot = 1,
    }

    /// <inheritdoc/>
    public override uint SnapshotVariant => (uint)Command.TakeSnapshot;

    /// <inheritdoc/>
    public override StoredItem? ReadItem(ref CommandReader reader, out ulong rank) => ReadSingleValue(ref reader, out rank);

    /// <inheritdoc/>
    public override bool CanReplace(StoredItem? item) => item is null;

    /// <inheritdoc/>
    public override byte[] Exchange(StoredItem? expected, StoredItem? replacement) =>
        CommandWriter.Encode((uint)Command.Write, (replacement ?? expected)!, static (ref w, item) => w.Part(item, 0)); // one is an item

    /// <inheritdoc/>
    protected override bool Run(uint variant, ref CommandReader command)
    {
        var item = ReadItem(ref command, out _);
        if (item is not null && command.Applies && Items.Count == 0)
            Items.Add(0, item);
        else
            command.Miss();
        return true; // the other variant is that of snapshots
    }
}
