using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Mosaik.Collections.Protocol.Migrating;

/// <summary>A migration converts a collection's items and copies them to a target collection. The plan encodes the target's writes.</summary>
/// <param name="ItemType">The type of the target's items.</param>
/// <param name="EncodeItems">
/// Turns an <c>IEnumerable</c> of (item, expiration time) pairs into one Raft command per item. It takes an object, because the plan is not
/// generic.
/// </param>
/// <param name="EncodeClear">
/// Encodes the command that removes all items; null if this kind of collection cannot be cleared. Its argument is an empty placeholder.
/// </param>
internal sealed record MigrationPlan(Type ItemType, Func<object, IEnumerable<byte[]>> EncodeItems, Func<Groups.Unit, byte[]>? EncodeClear)
{
    /// <summary>Whether duplicate items can be dropped without losing data, as in a set.</summary>
    public bool IgnoresDuplicates { get; init; }

    public static MigrationPlan Create<TItem>(
        Func<TItem, byte[]> encodeAdd, Func<Groups.Unit, byte[]>? encodeClear, Func<TItem, DateTimeOffset, byte[]>? encodeAddWithExpiry = null)
    {
        return new(typeof(TItem), items => ((IEnumerable<(TItem Item, DateTimeOffset? ExpiresAt)>)items).Select(EncodeRow), encodeClear);

        byte[] EncodeRow((TItem Item, DateTimeOffset? ExpiresAt) row)
        {
            if (row.ExpiresAt is not { } expiresAt)
                return encodeAdd(row.Item);
            return encodeAddWithExpiry?.Invoke(row.Item, expiresAt)
                ?? throw new InvalidOperationException("A row has a time to live, which only a table can keep.");
        }
    }

    /// <summary>Returns a plan whose commands have passed a check, as those of a handle do.</summary>
    public MigrationPlan WithCheck(Func<CollectionState, CommandCheck> createCheck) => this with
    {
        EncodeItems = items =>
        {
            var check = createCheck(CollectionState.Empty);
            return EncodeItems(items).Select(command => check.Prepare(command, out var prepared) is { } problem ? throw new InvalidOperationException($"{problem}.") : prepared);
        },
    };

    /// <summary>
    /// Hashes a collection's items, to detect changes. The log position is unsuitable for that, because a leader election also changes it.
    /// </summary>
    public static string ComputeDigest(CollectionState state, Func<StoredItem, bool>? isIncluded = null)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (var item in state.Items)
        {
            if (isIncluded?.Invoke(item) != false)
                AppendWithLength(hash, item.Bytes);
        }

        return Convert.ToHexStringLower(hash.GetHashAndReset(), 0, 16);
    }

    /// <summary>A digest of the output of a conversion, including its order.</summary>
    public static string ComputeDigest(List<byte[]> commands)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (var command in commands)
            AppendWithLength(hash, command);
        return Convert.ToHexStringLower(hash.GetHashAndReset(), 0, 16);
    }

    /// <summary>
    /// Returns the commands that fill an empty target. Each command adds exactly one item, so an interrupted copy can resume from the
    /// target's item count.
    /// </summary>
    /// <param name="items">The converted items.</param>
    /// <param name="applyToScratch">Applies a command to a scratch collection, which starts empty, and returns the resulting item count.</param>
    /// <param name="maxBytes">The maximum size of one command.</param>
    /// <exception cref="InvalidOperationException">An item is too large, has a duplicate key, or exceeds the target's capacity.</exception>
    public List<byte[]> BuildCommands(object items, Func<byte[], int> applyToScratch, int maxBytes)
    {
        List<byte[]> commands = [];
        foreach (var command in EncodeItems(items))
        {
            if (command.Length > maxBytes)
                throw new InvalidOperationException(FormattableString.Invariant($"Item {commands.Count + 1} has {command.Length} bytes, more than MaxCommandBytes."));
            if (applyToScratch(command) > commands.Count)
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

    private static void AppendWithLength(IncrementalHash hash, ReadOnlySpan<byte> bytes)
    {
        Span<byte> length = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(length, bytes.Length);
        hash.AppendData(length);
        hash.AppendData(bytes);
    }
}
