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
internal sealed class RustOrder(HashInputWriter writeHashInput)
{
    private const int Levels = 6;
    private const int LevelBits = 5;
    private const int LastBits = 2;

    private readonly SipHash _hash = NewHash();

    /// <summary>Returns the items in Rust's order. The sort is stable.</summary>
    /// <param name="items">The items.</param>
    /// <param name="positions">The trie position of each returned item.</param>
    public StoredItem[] Sort(Tree<StoredItem> items, out uint[] positions)
    {
        var (sorted, keys) = (new StoredItem[items.Count], new ulong[items.Count]);
        var count = 0;
        foreach (var item in items)
        {
            sorted[count] = item;
            keys[count] = ((ulong)TriePositionOf(HashOf(item.KeyBytes)) << 32) | (uint)count;
            count++;
        }

        Array.Sort(keys, sorted);
        positions = Array.ConvertAll(keys, static k => (uint)(k >> 32));
        return sorted;
    }

    /// <summary>Computes SipHash-1-3 with an all-zero hash key.</summary>
    /// <param name="key">A key's encoding.</param>
    public ulong HashOf(ReadOnlySpan<byte> key)
    {
        scoped var reader = new PostcardReader(key);
        var writer = new PostcardWriter(stackalloc byte[256]);
        try
        {
            writeHashInput(ref reader, ref writer);
            _hash.BlockUpdate(writer.Written);
            return (ulong)_hash.DoFinal();
        }
        finally
        {
            writer.Dispose();
        }
    }

    // Each trie level consumes five of the hash's low 32 bits, least significant first.
    private static uint TriePositionOf(ulong hash)
    {
        var (rest, position) = ((uint)hash, 0u);
        for (var level = 0; level < Levels; level++, rest >>= LevelBits)
            position = (position << LevelBits) | (rest & ((1 << LevelBits) - 1));
        return (position << LastBits) | rest;
    }

    private static SipHash NewHash()
    {
        var hash = new SipHash(1, 3);
        hash.Init(new KeyParameter(new byte[16]));
        return hash;
    }
}
