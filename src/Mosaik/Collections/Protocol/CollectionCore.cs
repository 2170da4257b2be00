using System.Runtime.CompilerServices;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>The deterministic state machine of one kind of collection: it parses commands and applies them to a copy-on-write tree.</summary>
/// <remarks>
/// It uses no clock, hash code or culture. It changes the tree in place until <see cref="Freeze"/>, which takes constant time, so a
/// batch of commands produces one new state.
/// </remarks>
internal abstract partial class CollectionCore
{
    /// <summary>The items as they are now.</summary>
    protected TreeEditor<StoredItem> Items { get; } = new();

    /// <summary>The number of items.</summary>
    public int Count => Items.Count;

    /// <summary>The variant of the command that asks for a snapshot.</summary>
    public abstract uint SnapshotVariant { get; }

    /// <summary>How the keys are encoded that items are ordered by; null = each has its place.</summary>
    public virtual ValueForm? Keys => null;

    /// <summary>The number of parts of an item whose rank is the hash of its first part, or 0 if items cannot be <see cref="PackedItems"/>.</summary>
    public virtual int PackedParts => 0;

    /// <summary>Whether items are in the order of their keys.</summary>
    public bool IsKeyed => Keys is not null;

    /// <summary>
    /// Whether the last command did all it was for: the expected value was there, or the key to remove, or room for the element.
    /// </summary>
    public bool IsDone { get; private set; }

    /// <summary>Applies a command.</summary>
    /// <param name="command">The command; items may keep it.</param>
    /// <returns>The request, if it asks for a snapshot.</returns>
    /// <exception cref="InvalidDataException">It is no command of this kind; the state can no longer be trusted.</exception>
    public SnapshotRequest? Apply(ReadOnlyMemory<byte> command)
    {
        var reader = new CommandReader(command);
        var request = Run(ref reader);
        IsDone = !reader.HasMissed;
        return reader.IsGood ? request : throw new InvalidDataException($"A command of {command.Length} bytes is malformed.");
    }

    /// <summary>Whether bytes are a command of this kind. Whatever follows it is ignored.</summary>
    public bool IsWellFormed(ReadOnlySpan<byte> command)
    {
        var reader = new CommandReader(command, isCheck: true);
        Run(ref reader);
        return reader.IsGood;
    }

    /// <summary>The command that asks for a snapshot.</summary>
    public byte[] Encode(SnapshotRequest request) => CommandWriter.Encode(SnapshotVariant, request, static (ref w, r) => w.Request(r));

    /// <summary>The state after everything that was applied.</summary>
    /// <param name="revision">Its place in the log.</param>
    public virtual CollectionState Freeze(ulong revision) => new(revision, Items.Freeze(), default);

    /// <summary>Replaces the state by that of a snapshot, whose items are in order.</summary>
    public virtual void Load(Tree<StoredItem> items) => Items.Reset(items);

    /// <summary>Reads one item and its rank, or returns null if it is malformed. A core without <see cref="PackedParts"/> must override this.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)] // a new node reads a whole snapshot before tiered compilation would optimize this
    public virtual StoredItem? ReadItem(ref CommandReader reader, out ulong rank)
    {
        var (start, parts) = (reader.Position, PackedParts);
        rank = reader.Parts(Keys, parts, out var first, out var second);
        return reader.IsGood ? reader.Item(start, parts, first, second) : null;
    }

    /// <summary>Reads the item of a collection that holds at most one value, and therefore needs no rank.</summary>
    protected static StoredItem? ReadSingleValue(ref CommandReader reader, out ulong rank)
    {
        rank = 0;
        var start = reader.Position;
        var value = reader.Value();
        return reader.IsGood ? reader.Item(start, 1, value) : null;
    }

    /// <summary>Carries out one variant.</summary>
    /// <returns>False when there is no such variant.</returns>
    protected abstract bool Run(uint variant, ref CommandReader command);

    private SnapshotRequest? Run(ref CommandReader command)
    {
        var variant = command.Number();
        if (variant == SnapshotVariant)
            return command.Request();
        if (variant > SnapshotVariant || !Run((uint)variant, ref command))
            command.Fail();
        return null;
    }
}
