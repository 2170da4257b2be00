using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Persistent;
using Mosaik.Groups;
using Mosaik.Postcard;

namespace Mosaik.Collections.Protocol;

/// <summary>The deterministic state machine of one kind of collection: it parses commands and applies them to a copy-on-write tree.</summary>
/// <remarks>
/// <para>Results must be identical on all members, so they never depend on the clock, <c>GetHashCode</c> or the culture. Commands modify the
/// tree in place, and <see cref="Freeze"/> then publishes one immutable state per batch in constant time.</para>
/// <para>A command starts with a varint tag that selects the operation. The highest tag requests a snapshot; subclasses handle the others.</para>
/// </remarks>
internal abstract partial class CollectionCore
{
    /// <summary>The largest <see cref="ItemOverhead"/> among all kinds of collection.</summary>
    public const int MaxItemOverhead = 152;

    /// <summary>
    /// The items. Each consists of length-prefixed parts, such as a key and a value, and has a 64-bit sort key, its rank. The tree's
    /// <c>Weight</c> is the total size of the items in bytes.
    /// </summary>
    protected TreeEditor<StoredItem> Items { get; } = new(static item => item.Bytes.Length);

    /// <summary>The estimated size of the state on the heap.</summary>
    public long HeapBytes => Items.Weight + ((long)Count * ItemOverhead);

    /// <summary>The measured heap overhead per item in bytes: the item object plus its share of the tree nodes.</summary>
    protected virtual int ItemOverhead => 80;

    public int Count => Items.Count;

    /// <summary>If set, collects the bytes that items copy out of commands, so that the Raft log can share that memory.</summary>
    public List<SharedValue>? CopiedValues { get; set; }

    /// <summary>Lets a compare-and-swap match different encodings of a value. If null, only identical bytes match.</summary>
    public virtual CanonicalCodec? ValueNormalizer { get; set; }

    public abstract uint SnapshotCommandTag { get; } // the highest valid command tag

    /// <summary>The encoding of the keys, or null if the items have no keys and are ordered by position.</summary>
    public virtual CanonicalCodec? KeyCodec => null;

    /// <summary>
    /// The number of parts per item, or 0 if the items cannot be packed. Packed items (<see cref="PackedItems"/>) stay serialized in one block
    /// per tree leaf until they are accessed. Packing requires that an item's rank is the hash of its first part.
    /// </summary>
    public virtual int PackedPartCount => 0;

    /// <summary>Whether the items have keys and are sorted by key.</summary>
    public bool IsKeyed => KeyCodec is not null;

    /// <summary>
    /// Whether the last command's condition held: the expected value matched, the key to remove existed, or the element could be added.
    /// </summary>
    public bool LastCommandSucceeded { get; private set; }

    /// <summary>Applies a command.</summary>
    /// <param name="command">The command. Stored items may retain its memory.</param>
    /// <returns>The parsed request if the command requests a snapshot; otherwise, null.</returns>
    /// <exception cref="InvalidDataException">The command is malformed, and the state can no longer be trusted.</exception>
    public SnapshotRequest? Apply(ReadOnlyMemory<byte> command)
    {
        var reader = new CommandReader(command) { CopiedValues = CopiedValues };
        var request = Execute(ref reader);
        LastCommandSucceeded = !reader.HasFailedCondition;
        return reader.IsValid ? request : throw new InvalidDataException($"A command of {command.Length} bytes is malformed.");
    }

    /// <summary>
    /// Returns how many bytes a command would add to a state. The result may be zero or negative. Call it on a scratch instance, because it
    /// overwrites this instance's state.
    /// </summary>
    public long EstimateGrowth(ReadOnlyMemory<byte> command, CollectionState state)
    {
        Restore(state);

        // Only the difference matters, so avoid summing the sizes of the existing items.
        // A single item needs its real size, because a register's write clears the tree, which resets the weight.
        if (Count > 1)
            Items.Weight = 0;
        var bytesBefore = HeapBytes;
        Apply(command);
        return HeapBytes - bytesBefore;
    }

    /// <summary>Whether the bytes are a valid command for this kind of collection. Trailing bytes are ignored.</summary>
    public bool IsWellFormed(ReadOnlySpan<byte> command)
    {
        var reader = new CommandReader(command, validateOnly: true);
        Execute(ref reader);
        return reader.IsValid;
    }

    /// <summary>Returns a copy of a valid command in which each value is converted. Keys and priorities stay unchanged.</summary>
    public byte[] ConvertValues(ReadOnlyMemory<byte> command, Func<ReadOnlyMemory<byte>, byte[]> convert)
    {
        List<(int Start, Range Bytes)> values = [];
        var reader = new CommandReader(command.Span, validateOnly: true) { ValuePositions = values };
        Execute(ref reader);
        return Replace(command, values, convert);
    }

    /// <summary>Returns a copy of a valid command in which each key is converted, and reports its priorities.</summary>
    public byte[] ConvertKeys(ReadOnlyMemory<byte> command, Func<ReadOnlyMemory<byte>, byte[]> convert, Action<ReadOnlyMemory<byte>> onPriority)
    {
        List<(int Start, Range Bytes, bool IsPriority)> parts = [];
        var reader = new CommandReader(command.Span, validateOnly: true) { KeyPositions = parts };
        Execute(ref reader);
        parts.FindAll(static part => part.IsPriority).ForEach(part => onPriority(command[part.Bytes]));
        return Replace(command, parts.Where(static part => !part.IsPriority).Select(static part => (part.Start, part.Bytes)), convert);
    }

    private static byte[] Replace(ReadOnlyMemory<byte> command, IEnumerable<(int Start, Range Bytes)> parts, Func<ReadOnlyMemory<byte>, byte[]> convert)
    {
        var writer = new PostcardWriter(new byte[command.Length]);
        try
        {
            var position = 0;
            foreach (var (start, bytes) in parts)
            {
                writer.WriteRaw(command.Span[position..start]);
                writer.WriteBytes(convert(command[bytes]));
                position = bytes.End.Value;
            }

            writer.WriteRaw(command.Span[position..]);
            return writer.Written.ToArray();
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>Finds the item with the same key or, if there are no keys, at the same position.</summary>
    public StoredItem? FindCounterpart(StoredItem item, int position)
    {
        if (!IsKeyed)
            return position < Count ? Items[position] : null;
        return Count > 0 && Items.TryFind(new KeyProbe(item.KeyBytes), out _, out var counterpart) ? counterpart : null;
    }

    public byte[] Encode(SnapshotRequest request) => CommandWriter.Encode(SnapshotCommandTag, request, static (ref w, r) => w.WriteSnapshotRequest(r));

    /// <summary>Returns an immutable version of the current state, whose log index is <paramref name="revision"/>.</summary>
    public virtual CollectionState Freeze(ulong revision) => new(revision, Items.Freeze(), default);

    /// <summary>Replaces the state with a snapshot's items, which must already be in order.</summary>
    public virtual void Load(Tree<StoredItem> items) => Items.Reset(items);

    /// <summary>
    /// Reads one item and its rank, or returns null if the item is malformed. A subclass whose <see cref="PackedPartCount"/> is 0 must override
    /// this method.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)] // a new node reads a whole snapshot before tiered compilation would optimize this
    public virtual StoredItem? ReadItem(ref CommandReader reader, out ulong rank)
    {
        var (start, partCount) = (reader.Position, PackedPartCount);
        rank = reader.ReadParts(KeyCodec, partCount, out var firstPart, out var secondPart);
        return reader.IsValid ? reader.CreateItem(start, partCount, firstPart, secondPart) : null;
    }

    /// <summary>Reads the item of a collection that holds at most one value, and therefore needs no rank.</summary>
    protected static StoredItem? ReadSingleValue(ref CommandReader reader, out ulong rank)
    {
        rank = 0;
        var start = reader.Position;
        var value = reader.ReadValue();
        return reader.IsValid ? reader.CreateItem(start, 1, value) : null;
    }

    /// <summary>Parses the command with the tag <paramref name="tag"/>, and applies it unless the reader only validates.</summary>
    /// <remarks>Tags are consecutive from 0, so a subclass must handle every tag below <see cref="SnapshotCommandTag"/>.</remarks>
    protected abstract void Execute(uint tag, ref CommandReader command);

    private SnapshotRequest? Execute(ref CommandReader command)
    {
        var tag = command.ReadVarint();
        if (tag == SnapshotCommandTag)
            return command.ReadSnapshotRequest();
        if (tag > SnapshotCommandTag)
            command.MarkMalformed();
        else
            Execute((uint)tag, ref command);
        return null;
    }
}
