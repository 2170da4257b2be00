using System.Runtime.CompilerServices;
using Mosaik.Collections.Persistent;
using Mosaik.Groups;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>A snapshot that members fetch: in our order, and in that of Rust members when one of them does.</summary>
internal sealed class RetainedSnapshot(LogCursor anchor, Tree<StoredItem> items)
{
    private StoredItem[]? _forRust;
    private bool _isDivided;

    /// <summary>The place in the log it was taken at.</summary>
    public LogCursor Anchor => anchor;

    /// <summary>How many items it has.</summary>
    public int Count => items.Count;

    /// <summary>When it is dropped, unless somebody fetches from it.</summary>
    public TimeSpan ExpiresAt { get; set; }

    /// <summary>Whether a Rust member was offered it, which never asks for another one.</summary>
    public bool IsForRust { get; set; }

    /// <summary>Puts the items into the order of Rust members as well.</summary>
    /// <param name="order">That order.</param>
    /// <param name="batch">How many items they ask for at a time.</param>
    /// <returns>
    /// Whether pieces of it go together with those of Rust members. Items at one place in the order may be the other way round there, so
    /// no two of them may belong to two requests.
    /// </returns>
    public bool OrderForRust(RustOrder order, int batch)
    {
        if (_forRust is null)
        {
            _forRust = order.Sort(items, out var places);
            for (var border = batch; border < places.Length; border += batch)
                _isDivided |= places[border - 1] == places[border];
        }

        return !_isDivided;
    }

    /// <summary>Items from a position on, at least one of them.</summary>
    /// <param name="start">The position.</param>
    /// <param name="count">How many at most; there are as many.</param>
    /// <param name="mostBytes">How large they may be together.</param>
    /// <param name="isForRust">In which order.</param>
    /// <param name="bytes">How large they are.</param>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)] // as for those who call it
    public List<StoredItem> Cut(int start, int count, long mostBytes, bool isForRust, out long bytes)
    {
        (var cut, bytes) = (new List<StoredItem>(count), 0L);
        if (isForRust && _forRust is { } sorted)
        {
            foreach (var item in sorted.AsSpan(start, count))
            {
                if (!TryAdd(cut, item, mostBytes, ref bytes))
                    break;
            }

            return cut;
        }

        foreach (var item in items.Range(start, count))
        {
            if (!TryAdd(cut, item, mostBytes, ref bytes))
                break;
        }

        return cut;
    }

    private static bool TryAdd(List<StoredItem> cut, StoredItem item, long mostBytes, ref long bytes)
    {
        if (cut.Count > 0 && bytes + item.Bytes.Length > mostBytes)
            return false;
        cut.Add(item);
        bytes += item.Bytes.Length;
        return true;
    }
}
