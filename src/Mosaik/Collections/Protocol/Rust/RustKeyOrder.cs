using Mosaik.Codecs.Protocol.Rust;
using Mosaik.Collections.Persistent;
using Mosaik.Postcard;
using Org.BouncyCastle.Crypto.Macs;
using Org.BouncyCastle.Crypto.Parameters;

namespace Mosaik.Collections.Protocol.Rust;

/// <summary>
/// Sorts the items of a map, set or queue in the order that the Rust implementation uses, which is the traversal order of a hash trie. A
/// Rust member may fetch different ranges of one snapshot from Rust and .NET members, and would miss items if their orders differed.
/// </summary>
/// <param name="writeHashInput">Produces the hash input of a key.</param>
internal sealed class RustKeyOrder(HashInputWriter writeHashInput)
{
    private const int TrieLevels = 6;
    private const int BitsPerLevel = 5;
    private const int LastLevelBits = 2;

    private readonly SipHash _hasher = CreateHasher();

    /// <summary>Returns the items in Rust's order, and the trie position of each returned item. The sort is stable.</summary>
    public StoredItem[] Sort(Tree<StoredItem> items, out uint[] positions)
    {
        var sortedItems = new StoredItem[items.Count];
        var sortKeys = new ulong[items.Count]; // high half: the trie position; low half: the original index, which makes the sort stable
        var count = 0;
        foreach (var item in items)
        {
            sortedItems[count] = item;
            sortKeys[count] = ((ulong)GetTriePosition(HashKey(item.KeyBytes)) << 32) | (uint)count;
            count++;
        }

        Array.Sort(sortKeys, sortedItems);
        positions = Array.ConvertAll(sortKeys, static k => (uint)(k >> 32));
        return sortedItems;
    }

    /// <summary>Hashes a collection key's encoding with SipHash-1-3 and an all-zero secret.</summary>
    public ulong HashKey(ReadOnlySpan<byte> key)
    {
        scoped var reader = new PostcardReader(key);
        var writer = new PostcardWriter(stackalloc byte[256]);
        try
        {
            writeHashInput(ref reader, ref writer);
            _hasher.BlockUpdate(writer.Written);
            return (ulong)_hasher.DoFinal();
        }
        finally
        {
            writer.Dispose();
        }
    }

    // Each trie level consumes five of the hash's low 32 bits, least significant first. Reversing these groups yields the traversal order.
    private static uint GetTriePosition(ulong hash)
    {
        var (remainingBits, position) = ((uint)hash, 0u);
        for (var level = 0; level < TrieLevels; level++, remainingBits >>= BitsPerLevel)
            position = (position << BitsPerLevel) | (remainingBits & ((1 << BitsPerLevel) - 1));
        return (position << LastLevelBits) | remainingBits;
    }

    private static SipHash CreateHasher()
    {
        var hash = new SipHash(1, 3);
        hash.Init(new KeyParameter(new byte[16]));
        return hash;
    }
}
