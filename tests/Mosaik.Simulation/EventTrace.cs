using System.Buffers.Binary;
using System.IO.Hashing;

namespace Mosaik.Simulation;

/// <summary>
/// The fingerprint of a run: a chained XXH3-64 hash over each event's step, virtual time, node, kind and bytes. It also keeps the recent
/// events of each node for failure messages.
/// </summary>
internal sealed class EventTrace
{
    private const int KeptPerNode = 10_000;
    private readonly List<Ring> _rings = [];

    /// <summary>The hash so far.</summary>
    public ulong Hash { get; private set; }

    public void Add(long step, TimeSpan now, int node, string kind, ulong argument, ReadOnlySpan<byte> bytes)
    {
        Span<byte> block = stackalloc byte[6 * sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(block, Hash);
        BinaryPrimitives.WriteInt64LittleEndian(block[8..], step);
        BinaryPrimitives.WriteInt64LittleEndian(block[16..], now.Ticks);
        BinaryPrimitives.WriteInt64LittleEndian(
            block[24..], ((long)node << 32) | (uint)(kind[0] << 16 | kind[^1] << 8 | kind.Length));
        BinaryPrimitives.WriteUInt64LittleEndian(block[32..], argument);
        BinaryPrimitives.WriteUInt64LittleEndian(block[40..], XxHash3.HashToUInt64(bytes));
        Hash = XxHash3.HashToUInt64(block);
        while (_rings.Count <= node)
            _rings.Add(new Ring());
        _rings[node].Add(new Entry(step, now, kind, argument, bytes.Length));
    }

    /// <summary>The last events of all nodes, oldest first.</summary>
    public IReadOnlyList<string> Recent(int count) =>
    [
        .. _rings.SelectMany(static (ring, node) => ring.All().Select(entry => (entry, node)))
            .OrderBy(static item => item.entry.Step)
            .TakeLast(count)
            .Select(static item => $"{item.entry.Step} t={item.entry.At.TotalSeconds:f6} n{item.node} {item.entry.Kind} "
                + $"{item.entry.Argument:x} ({item.entry.Length} B)"),
    ];

    private readonly record struct Entry(long Step, TimeSpan At, string Kind, ulong Argument, int Length);

    private sealed class Ring
    {
        private readonly List<Entry> _entries = [];
        private int _next;

        public void Add(in Entry entry)
        {
            if (_entries.Count < KeptPerNode)
                _entries.Add(entry);
            else
                _entries[_next] = entry;
            _next = (_next + 1) % KeptPerNode;
        }

        public List<Entry> All() => _entries;
    }
}
