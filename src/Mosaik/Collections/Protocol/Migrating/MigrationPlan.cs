using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Mosaik.Collections.Protocol.Migrating;

/// <summary>Turns the converted items of a migration into commands for one kind of target collection.</summary>
/// <param name="ItemType">The item type of the target collection.</param>
/// <param name="Encode">Encodes a sequence of items as one command per item.</param>
/// <param name="Clear">Encodes the command that removes all items. It is null if the collection cannot be cleared.</param>
internal sealed record MigrationPlan(Type ItemType, Func<object, IEnumerable<byte[]>> Encode, Func<Groups.Unit, byte[]>? Clear)
{
    /// <summary>Whether duplicate items can be dropped without losing data, as in a set.</summary>
    public bool IgnoresDuplicates { get; init; }

    public static MigrationPlan Of<TItem>(Func<TItem, byte[]> add, Func<Groups.Unit, byte[]>? clear) =>
        new(typeof(TItem), items => ((IEnumerable<TItem>)items).Select(add), clear);

    /// <summary>
    /// Hashes a collection's items, to detect changes. The revision is unsuitable for that, because a leader election also changes it.
    /// </summary>
    public static string DigestOf(CollectionState state)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        Span<byte> length = stackalloc byte[sizeof(int)];
        foreach (var item in state.Items)
        {
            BinaryPrimitives.WriteInt32LittleEndian(length, item.Bytes.Length);
            hash.AppendData(length);
            hash.AppendData(item.Bytes);
        }

        return Convert.ToHexStringLower(hash.GetHashAndReset(), 0, 16);
    }

    /// <summary>
    /// Returns the commands that fill an empty target. Each command adds exactly one item, so an interrupted copy can resume from the
    /// target's item count.
    /// </summary>
    /// <param name="items">The converted items.</param>
    /// <param name="scratch">Applies a command to a scratch collection, which starts empty, and returns the resulting item count.</param>
    /// <param name="maxBytes">The maximum size of one command.</param>
    /// <exception cref="InvalidOperationException">An item is too large, has a duplicate key, or exceeds the target's capacity.</exception>
    public List<byte[]> Prepare(object items, Func<byte[], int> scratch, int maxBytes)
    {
        List<byte[]> commands = [];
        foreach (var command in Encode(items))
        {
            if (command.Length > maxBytes)
                throw new InvalidOperationException(FormattableString.Invariant($"Item {commands.Count + 1} has {command.Length} bytes, more than MaxCommandBytes."));
            if (scratch(command) > commands.Count)
            {
                commands.Add(command);
            }
            else if (!IgnoresDuplicates)
            {
                throw new InvalidOperationException(
                    FormattableString.Invariant($"Item {commands.Count + 1} has the key of an earlier item, or exceeds the capacity of the new collection."));
            }
        }

        return commands;
    }
}
