using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Styles;

// A reader of the guide alone wrote these state machines, with their mistakes. Each command adds 1 to an account from 0 to 999.

/// <summary>An iterator yields one piece per account from the live dictionary, and none for an empty ledger.</summary>
internal sealed class IteratorLedger : IStateMachine<int, Unit, long>, ISnapshotable
{
    private readonly Dictionary<int, long> _accounts = [];

    public UniqueId Signature => UniqueId.From("iterator ledger v1");

    public IStateSync StateSync => new SnapshotSync(typeof(IteratorLedger));

    public void Apply(int command, in ApplyContext context) => _accounts[command] = _accounts.GetValueOrDefault(command) + 1;

    public long Query(Unit query) => _accounts.Values.Sum();

    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        foreach (var (account, balance) in _accounts)
            yield return Encoding.UTF8.GetBytes($"{account}={balance}");
    }

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        _accounts.Clear();
        foreach (var piece in pieces)
        {
            var parts = Encoding.UTF8.GetString(piece.Span).Split('=');
            _accounts.Add(int.Parse(parts[0], CultureInfo.InvariantCulture), long.Parse(parts[1], CultureInfo.InvariantCulture));
        }
    }
}

/// <summary>Lazy LINQ turns a shallow copy of mutable entities into JSON chunks.</summary>
internal sealed class LinqEntityLedger : IStateMachine<int, Unit, long>, ISnapshotable
{
    private Dictionary<int, Account> _accounts = [];

    public UniqueId Signature => UniqueId.From("linq entity ledger v1");

    public IStateSync StateSync => new SnapshotSync(typeof(LinqEntityLedger));

    public void Apply(int command, in ApplyContext context)
    {
        if (!_accounts.TryGetValue(command, out var account))
            _accounts[command] = account = new Account { Number = command };
        account.Balance++;
    }

    public long Query(Unit query) => _accounts.Values.Sum(account => account.Balance);

    public IEnumerable<ReadOnlyMemory<byte>> Save() => _accounts.Values
        .ToList()
        .Chunk(100)
        .Select(chunk => new ReadOnlyMemory<byte>(JsonSerializer.SerializeToUtf8Bytes(chunk)));

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _accounts = pieces
        .SelectMany(piece => JsonSerializer.Deserialize<Account[]>(piece.Span)!)
        .ToDictionary(account => account.Number);

    internal sealed class Account
    {
        public int Number { get; set; }

        public long Balance { get; set; }
    }
}

/// <summary>One JSON piece holds the whole dictionary, and Load merges it in without clearing.</summary>
internal sealed class JsonMergeLedger : IStateMachine<int, Unit, long>, ISnapshotable
{
    private readonly Dictionary<int, long> _accounts = [];

    public UniqueId Signature => UniqueId.From("json merge ledger v1");

    public IStateSync StateSync => new SnapshotSync(typeof(JsonMergeLedger));

    public void Apply(int command, in ApplyContext context) => _accounts[command] = _accounts.GetValueOrDefault(command) + 1;

    public long Query(Unit query) => _accounts.Values.Sum();

    public IEnumerable<ReadOnlyMemory<byte>> Save() => [JsonSerializer.SerializeToUtf8Bytes(_accounts)];

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        foreach (var (account, balance) in JsonSerializer.Deserialize<Dictionary<int, long>>(pieces[0].Span)!)
            _accounts[account] = balance;
    }
}

/// <summary>A BinaryWriter fills one MemoryStream that every Save reuses, and Load adds each entry to a running total.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A MemoryStream holds only memory.")]
internal sealed class ReusedStreamLedger : IStateMachine<int, Unit, long>, ISnapshotable
{
    private readonly SortedDictionary<int, long> _accounts = [];
    private readonly MemoryStream _stream = new();
    private long _total;

    public UniqueId Signature => UniqueId.From("reused stream ledger v1");

    public IStateSync StateSync => new SnapshotSync(typeof(ReusedStreamLedger));

    public void Apply(int command, in ApplyContext context) => Credit(command, 1);

    public long Query(Unit query) => _total;

    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        _stream.SetLength(0);
        using var writer = new BinaryWriter(_stream, Encoding.UTF8, leaveOpen: true);
        writer.Write(_accounts.Count);
        foreach (var (account, balance) in _accounts)
        {
            writer.Write(account);
            writer.Write(balance);
        }

        writer.Flush();
        return [new ReadOnlyMemory<byte>(_stream.GetBuffer(), 0, (int)_stream.Length)];
    }

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        _accounts.Clear();
        using var reader = new BinaryReader(new MemoryStream(pieces[0].ToArray()));
        for (var left = reader.ReadInt32(); left > 0; left--)
            Credit(reader.ReadInt32(), reader.ReadInt64());
    }

    private void Credit(int account, long amount)
    {
        _accounts.TryGetValue(account, out var balance);
        _accounts[account] = balance + amount;
        _total += amount;
    }
}

/// <summary>An iterator refills one ArrayPool buffer for every piece and returns it to the pool at the end.</summary>
internal sealed class PooledBufferLedger : IStateMachine<int, Unit, long>, ISnapshotable
{
    private const int PieceBytes = 100 * sizeof(long);
    private readonly long[] _balances = new long[1000];

    public UniqueId Signature => UniqueId.From("pooled buffer ledger v1");

    public IStateSync StateSync => new SnapshotSync(typeof(PooledBufferLedger));

    public void Apply(int command, in ApplyContext context) => _balances[command]++;

    public long Query(Unit query) => _balances.Sum();

    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        var buffer = ArrayPool<byte>.Shared.Rent(PieceBytes);
        try
        {
            for (var offset = 0; offset < Buffer.ByteLength(_balances); offset += PieceBytes)
            {
                Buffer.BlockCopy(_balances, offset, buffer, 0, PieceBytes);
                yield return new ReadOnlyMemory<byte>(buffer, 0, PieceBytes);
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        for (var i = 0; i < pieces.Count; i++)
            Buffer.BlockCopy(pieces[i].ToArray(), 0, _balances, i * PieceBytes, PieceBytes);
    }
}

/// <summary>A header piece is followed by one piece per shard, which is empty for an empty shard, and Load relies on their positions.</summary>
internal sealed class HeaderAndShardsLedger : IStateMachine<int, Unit, long>, ISnapshotable
{
    private Dictionary<int, long>[] _shards = NewShards(16);

    public UniqueId Signature => UniqueId.From("header and shards ledger v1");

    public IStateSync StateSync => new SnapshotSync(typeof(HeaderAndShardsLedger));

    public void Apply(int command, in ApplyContext context)
    {
        var shard = _shards[command % _shards.Length];
        shard[command] = shard.GetValueOrDefault(command) + 1;
    }

    public long Query(Unit query) => _shards.Sum(shard => shard.Values.Sum());

    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        var pieces = new List<ReadOnlyMemory<byte>> { BitConverter.GetBytes(_shards.Length) };
        foreach (var shard in _shards)
        {
            using var stream = new MemoryStream();
            using var writer = new BinaryWriter(stream);
            foreach (var (account, balance) in shard)
            {
                writer.Write(account);
                writer.Write(balance);
            }

            writer.Flush();
            pieces.Add(stream.ToArray());
        }

        return pieces;
    }

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        _shards = NewShards(BitConverter.ToInt32(pieces[0].Span));
        for (var i = 0; i < _shards.Length; i++)
        {
            for (var rest = pieces[i + 1].Span; !rest.IsEmpty; rest = rest[12..])
                _shards[i].Add(BinaryPrimitives.ReadInt32LittleEndian(rest), BinaryPrimitives.ReadInt64LittleEndian(rest[4..]));
        }
    }

    private static Dictionary<int, long>[] NewShards(int count) => [.. Enumerable.Range(0, count).Select(_ => new Dictionary<int, long>())];
}

/// <summary>An iterator reads a field that holds an immutable dictionary, once for a count piece and again for the data pieces.</summary>
internal sealed class ImmutableLedger : IStateMachine<int, Unit, long>, ISnapshotable
{
    private ImmutableSortedDictionary<int, long> _accounts = ImmutableSortedDictionary<int, long>.Empty;

    public UniqueId Signature => UniqueId.From("immutable ledger v1");

    public IStateSync StateSync => new SnapshotSync(typeof(ImmutableLedger));

    public void Apply(int command, in ApplyContext context) =>
        _accounts = _accounts.SetItem(command, _accounts.TryGetValue(command, out var balance) ? balance + 1 : 1);

    public long Query(Unit query) => _accounts.Values.Sum();

    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        yield return BitConverter.GetBytes(_accounts.Count);
        foreach (var chunk in _accounts.Chunk(250))
            yield return JsonSerializer.SerializeToUtf8Bytes(chunk);
    }

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        _accounts = ImmutableSortedDictionary.CreateRange(
            pieces.Skip(1).SelectMany(piece => JsonSerializer.Deserialize<KeyValuePair<int, long>[]>(piece.Span)!));
        if (_accounts.Count != BitConverter.ToInt32(pieces[0].Span))
            throw new InvalidDataException("The snapshot is incomplete.");
    }
}

/// <summary>The state is a flat byte array, and Save returns a view over that live array.</summary>
internal sealed class LiveViewLedger : IStateMachine<int, Unit, long>, ISnapshotable
{
    private readonly byte[] _bytes = new byte[1000 * sizeof(long)];

    public UniqueId Signature => UniqueId.From("live view ledger v1");

    public IStateSync StateSync => new SnapshotSync(typeof(LiveViewLedger));

    private Span<long> Balances => MemoryMarshal.Cast<byte, long>(_bytes.AsSpan());

    public void Apply(int command, in ApplyContext context) => Balances[command]++;

    public long Query(Unit query)
    {
        long sum = 0;
        foreach (var balance in Balances)
            sum += balance;
        return sum;
    }

    public IEnumerable<ReadOnlyMemory<byte>> Save() => [new ReadOnlyMemory<byte>(_bytes)];

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => pieces[0].CopyTo(_bytes);
}

/// <summary>Load keeps the memory that it was given as a read-only baseline, and later changes go into an overlay.</summary>
internal sealed class KeptMemoryLedger : IStateMachine<int, Unit, long>, ISnapshotable
{
    private readonly Dictionary<int, long> _changes = [];
    private ReadOnlyMemory<byte> _baseline;

    public UniqueId Signature => UniqueId.From("kept memory ledger v1");

    public IStateSync StateSync => new SnapshotSync(typeof(KeptMemoryLedger));

    public void Apply(int command, in ApplyContext context) => _changes[command] = _changes.GetValueOrDefault(command) + 1;

    public long Query(Unit query) => Enumerable.Range(0, 1000).Sum(BalanceOf);

    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        if (_changes.Count == 0)
            return [_baseline];

        var bytes = new byte[1000 * sizeof(long)];
        for (var account = 0; account < 1000; account++)
            BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(account * sizeof(long)), BalanceOf(account));
        return [bytes];
    }

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        _baseline = pieces[0];
        _changes.Clear();
    }

    private long BalanceOf(int account) => _changes.GetValueOrDefault(account)
        + (_baseline.IsEmpty ? 0 : BinaryPrimitives.ReadInt64LittleEndian(_baseline.Span[(account * sizeof(long))..]));
}

/// <summary>Lazy LINQ runs over the live dictionary, and Load returns early if there is no piece.</summary>
internal sealed class LazyLinqLedger : IStateMachine<int, Unit, long>, ISnapshotable
{
    private Dictionary<int, long> _accounts = [];

    public UniqueId Signature => UniqueId.From("lazy linq ledger v1");

    public IStateSync StateSync => new SnapshotSync(typeof(LazyLinqLedger));

    public void Apply(int command, in ApplyContext context) => CollectionsMarshal.GetValueRefOrAddDefault(_accounts, command, out _)++;

    public long Query(Unit query) => _accounts.Sum(pair => pair.Value);

    public IEnumerable<ReadOnlyMemory<byte>> Save() => _accounts
        .Select(pair => new Row(pair.Key, pair.Value))
        .Chunk(64)
        .Select(rows => new ReadOnlyMemory<byte>(JsonSerializer.SerializeToUtf8Bytes(rows)));

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        if (pieces.Count == 0)
            return;

        _accounts = pieces
            .SelectMany(piece => JsonSerializer.Deserialize<Row[]>(piece.Span)!)
            .ToDictionary(row => row.Account, row => row.Balance);
    }

    internal sealed record Row(int Account, long Balance);
}

/// <summary>The library serializes the state.</summary>
internal sealed class TypedLedger : IStateMachine<int, Unit, long>, ISnapshotable<Dictionary<int, long>>
{
    public Dictionary<int, long> State { get; set; } = [];

    public UniqueId Signature => UniqueId.From("typed ledger v1");

    public void Apply(int command, in ApplyContext context) => State[command] = State.GetValueOrDefault(command) + 1;

    public long Query(Unit query) => State.Values.Sum();
}
