using System.Collections.Immutable;
using System.Text;
using System.Text.Json.Serialization;
using Mosaik.Groups;
using Mosaik.Groups.Driver.States;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Book;
using Mosaik.Tests.Networking;
using Command = Mosaik.Tests.Groups.Book.CounterCommand;

namespace Mosaik.Tests.Groups.Styles;

/// <summary>A typed state is preserved or refused, and can evolve.</summary>
public sealed class TypedStateTests : IDisposable
{
    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Ordinary_shapes_are_preserved()
    {
        var shop = new Shop();
        shop.Stock["Tea"] = 3;
        shop.Bids.Add(1);
        shop.Bids.Add(2);
        shop.Waiting.Enqueue(new("ann", [1, 2]));
        shop.Last = shop.Waiting.Peek(); // an immutable object may be shared
        shop.Commands.Add(new Command.Decrement(4));
        shop.Tags.UnionWith(["b", "a", "c"]);
        shop.Tags.Remove("b");
        shop.Tags.Add("d");
        shop.Issue();

        var copy = Load<Shop>(Save(shop));
        Assert.Equal(3, copy.Stock["TEA"]);
        Assert.Equal([2, 1], copy.Bids);
        Assert.Equal("ann", copy.Waiting.Single().Name);
        Assert.Equal(new Command.Decrement(4), copy.Commands.Single());
        Assert.Equal(["a", "c", "d"], copy.Tags.Order(StringComparer.Ordinal));
        Assert.Equal(2, copy.Issue());
    }

    [Fact]
    public void A_state_that_would_behave_differently_after_a_load_is_refused_with_the_fix()
    {
        var shared = new Account();
        AssertRefused(new List<Account> { shared, shared }, "State[] is a separate copy", "refer to it by its id");
        var ticket = new Ticket(1);
        AssertRefused(new List<Ticket> { ticket, ticket }, "State[] is a separate copy", "immutable record");
        AssertRefused(new Observed(isSubscribed: true), "State._changed has lost its delegate", "the setter of State");
        AssertRefused(new Ordered(isDescending: true), "State.Prices has another comparer", "keys that need none");
        AssertRefused(new Hidden().Advance(), "State._next has another value", "[JsonInclude]");
        AssertRefused(new Box<Dictionary<string, int>>(new(StringComparer.OrdinalIgnoreCase)), "Box.Value would be read back without its comparer", "get-only property");
        AssertRefused(new Box<SortedSet<string>>(new(StringComparer.Ordinal)), "Box.Value would be read back without its comparer", "get-only property");
        AssertRefused(new Box<IDictionary<int, int>>(new SortedDictionary<int, int>()), "instead of a SortedDictionary", "concrete type");
        AssertRefused(new Box<Stack<int>>([]), "State.Value is of type Stack", "Use a list");
        AssertRefused(new Box<PriorityQueue<int, int>>(new()), "State.Value is of type PriorityQueue", "sorted collection");
        AssertRefused(new Box<Random?>(null), "State.Value is of type Random", "JsonConverter");
        AssertRefused(new Box<object>(1), "State.Value is of type", "Declare its actual type");
        AssertRefused(new Dictionary<(int, int), int>(), "State is of type Dictionary", "as the key");
        AssertRefused(new Box<Account>(new Savings()), "is of type Savings", "[JsonDerivedType");

        static void AssertRefused<T>(T state, string problem, string fix)
        {
            var message = Assert.Throws<InvalidDataException>(() => Save(state)).Message;
            Assert.Contains(problem, message, StringComparison.Ordinal);
            Assert.Contains(fix, message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void The_sample_of_format_1_is_written_and_read()
    {
        string[] sample = ["""["mosaik.net/typed-state/1","State.Value","State.Value.{}","State.Value.{}.Balance"]""", """{"Value":{"7":{"Balance":5}}}"""];
        var state = Load<Box<Dictionary<int, Account>>>([.. sample.Select(static text => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(text))]);
        Assert.Equal(5, state.Value[7].Balance);
        Assert.Equal(sample, Save(state).Select(static chunk => Encoding.UTF8.GetString(chunk.Span)));
    }

    [Fact]
    public void A_property_can_be_added_or_removed_but_a_rename_is_refused()
    {
        var snapshot = Save(new List<Account> { new() { Balance = 5 } });
        Assert.Equal(new WithLimit(5, Limit: 100), Load<List<WithLimit>>(snapshot).Single());
        Assert.Equal(5, Load<List<Account>>(Save(new List<WithLimit> { new(5, 7) })).Single().Balance);
        Assert.Equal(5, Load<List<KeepsName>>(snapshot).Single().Cents);
        Assert.Equal(0, Load<List<Discards>>(snapshot).Single().Value);

        var message = Assert.Throws<InvalidDataException>(() => Load<List<Box<long>>>(snapshot)).Message;
        Assert.Contains("has State.[].Balance, but this release has State.[].Value", message, StringComparison.Ordinal);
        Assert.Throws<InvalidDataException>(() => Load<Box<Dictionary<string, int>>>(Save(new Dictionary<string, int> { ["tea"] = 1 })));
        Assert.Throws<InvalidDataException>(() => Load<long>([BitConverter.GetBytes(5L)]));
        Assert.Throws<InvalidDataException>(() => Load<long>([]));
    }

    [Fact]
    public void A_former_name_or_an_intended_change_is_accepted()
    {
        var snapshot = Save(new Codecs.JsonChanges.Customer("a", 5));
        Assert.Equal(new("a", 5), Load<Codecs.JsonChanges.Declared>(snapshot));
        Assert.Equal(new("a", 0), Load<Codecs.JsonChanges.Replaced>(snapshot));
    }

    [Fact]
    public void A_moved_property_a_renumbered_enum_and_a_parameter_without_a_default_are_refused()
    {
        AssertRefused<Moved>(new Unmoved(5, new(1)), "has State.Balance, but this release has State.Part.Balance");
        AssertRefused<Box<Inserted>>(new Box<Status>(Status.Paid), "renumbered the enum State.Value Paid to 2");
        AssertRefused<WithList>(new Account(), "lacks State.Fills, which would be null");
        Assert.Equal(Status.Paid, Load<Box<Status>>(Save(new Box<Status>(Status.Paid))).Value);
        Assert.Equal(new(new(2), new(7)), Load<LogCursor>(Save(new LogCursor(new(2), new(7)))));

        static void AssertRefused<T>(object state, string problem)
        {
            var snapshot = state switch { Unmoved unmoved => Save(unmoved), Box<Status> box => Save(box), _ => Save((Account)state) };
            Assert.Contains(problem, Assert.Throws<InvalidDataException>(() => Load<T>(snapshot)).Message, StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData(typeof(WithHelper), "_ids"), InlineData(typeof(WithCountingParameter), "next"), InlineData(typeof(WithAccessors), "_unsaved")]
    [InlineData(typeof(WithSettingsAndIndex), null)]
    public void A_field_that_the_setter_does_not_restore_is_found(Type machine, string? name) =>
        Assert.Equal(name, UnsavedFields.FindFirst(machine) is { } field ? CopyComparer.GetMemberName(field) : null);

    [Fact]
    public void Joining_refuses_an_unsupported_state_and_a_field_outside_the_state() => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop");
        var error = Assert.Throws<MosaikConfigurationException>(() => node.Groups.Join(GroupWorld.Key, new Machine<Stack<int>>([])));
        Assert.Contains("Use a list", error.Message, StringComparison.Ordinal);
        error = Assert.Throws<MosaikConfigurationException>(() => node.Groups.Join(GroupWorld.Key, new Forgetful()));
        Assert.Contains("Forgetful._count outside its State", error.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void A_state_that_cannot_be_saved_is_a_finding_after_the_first_commands_until_it_can() => _world.Run(async () =>
    {
        var log = new ListLogger();
        var node = await _world.StartAsync("shop", new() { LoggerFactory = log });
        var account = new Account();
        var group = node.Groups.Join(GroupWorld.Key, new Machine<List<Account>>([], (accounts, command) => command == 0 ? [] : [.. accounts, account]));
        await group.When.Online();
        await group.ExecuteAsync(1);
        Assert.False(HasFinding());
        await group.ExecuteAsync(1);
        Assert.True(HasFinding());
        Assert.Contains(log.Lines, static line => line.Id == 4045);
        await group.ExecuteManyAsync([0, 0]);
        Assert.False(HasFinding());

        bool HasFinding() => node.Local.Findings.GetFindings().Any(static finding => finding.Code == "snapshot-failed");
    });

    [Fact]
    public void A_typed_state_counts_against_the_memory_quota() => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop", new() { Replicas = 1, MemoryQuota = "4MiB" });
        var table = node.Collections.Table<int, string>("rows");
        var group = node.Groups.Join(GroupWorld.Key, new Machine<string>("", static (_, length) => new('x', length)));
        await table.SetAsync(1, "fits");
        await group.When.Online();
        await group.ExecuteAsync(2 << 20);
        await _world.DelayAsync(TimeSpan.FromSeconds(5));
        await Assert.ThrowsAsync<QuotaExceededException>(async () => await table.SetAsync(2, "does not fit"));
        await group.ExecuteAsync(0);
        await _world.DelayAsync(TimeSpan.FromSeconds(5));
        await table.SetAsync(2, "fits again");
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void The_counter_of_the_guide_runs_unchanged_with_both_formats(bool isJson) => _world.Run(async () =>
    {
        var options = new NetworkOptions { Replicas = 1, Format = isJson ? DatumFormat.Json() : DatumFormat.Postcard };
        var counter = (await _world.StartAsync("shop", options)).Groups.Join(GroupWorld.Key, () => new BookCounter());
        await counter.When.Online();
        await counter.ExecuteManyAsync([.. Enumerable.Repeat(new Command.Increment(1), 110_000), new Command.Decrement(10_000)]); // more than is retained
        var joined = (await _world.StartAsync("shop", options)).Groups.Join(GroupWorld.Key, () => new BookCounter());
        await joined.When.Online();
        Assert.Equal(100_000, (await joined.QueryAsync(default)).Result);
    });

    private static List<ReadOnlyMemory<byte>> Save<T>(T state) => [.. ((ISnapshotable)new Machine<T>(state)).Save()];

    private static T Load<T>(List<ReadOnlyMemory<byte>> snapshot)
    {
        var machine = new Machine<T>(default!); // Load replaces it
        ((ISnapshotable)machine).Load(snapshot);
        return machine.State;
    }

    private sealed class Machine<T>(T state, Func<T, int, T>? apply = null) : IStateMachine<int, Unit, Unit>, ISnapshotable<T>
    {
        public T State { get; set; } = state;

        public UniqueId Signature => UniqueId.From("typed");

        public void Apply(int command, in ApplyContext context) => State = apply is null ? State : apply(State, command);

        public Unit Query(Unit query) => default;
    }

    private sealed class Forgetful : IStateMachine<int, Unit, int>, ISnapshotable<long>
    {
        private int _count;

        public long State { get; set; }

        public UniqueId Signature => UniqueId.From("forgetful");

        public void Apply(int command, in ApplyContext context) => State += command * ++_count;

        public int Query(Unit query) => _count;
    }

    private sealed class Shop
    {
        public Dictionary<string, int> Stock { get; } = new(StringComparer.OrdinalIgnoreCase);

        public SortedSet<int> Bids { get; } = new(Comparer<int>.Create(static (first, second) => second.CompareTo(first)));

        public Queue<Customer> Waiting { get; set; } = new();

        public Customer? Last { get; set; }

        public List<Command> Commands { get; } = [];

        public HashSet<string> Tags { get; set; } = new(StringComparer.Ordinal);

        public (int Low, DateTimeOffset At) Range { get; set; } = (1, new(2030, 1, 1, 0, 0, 0, TimeSpan.FromHours(2)));

        public IReadOnlyList<int> Sizes { get; set; } = [1, 2];

        public long Number { get; private set; }

        public int Total => Stock.Values.Sum();

        public long Issue() => ++Number;
    }

    private sealed record Customer(string Name, ImmutableArray<int> Orders);

    private sealed record Box<T>(T Value);

    private class Account
    {
        public long Balance { get; set; }
    }

    private sealed class Savings : Account;

    private sealed record WithLimit(long Balance, int Limit = 100);

    private sealed record KeepsName([property: JsonPropertyName("Balance")] long Cents);

    private sealed record Discards(long Value)
    {
        [JsonIgnore]
        public long Balance { get; init; }
    }

    private enum Status
    {
        Open,
        Paid,
    }

    private enum Inserted
    {
        Open,
        Partial,
        Paid,
    }

    private sealed record Unmoved(long Balance, Box<long> Part);

    private sealed record Moved(MovedPart Part);

    private sealed record MovedPart(long Value, long Balance);

    private sealed record WithList(long Balance, List<int> Fills);

    private sealed class Ticket(int id)
    {
        public int Id { get; } = id;
    }

    private sealed class Observed()
    {
        private readonly Action? _changed;

        public Observed(bool isSubscribed) : this() => _changed = isSubscribed ? () => Count++ : null;

        public int Count { get; set; }

        public void Notify() => _changed?.Invoke();
    }

    private sealed class Ordered()
    {
        public Ordered(bool isDescending) : this() => Prices = new(new Direction(isDescending));

        public SortedSet<int> Prices { get; } = new(new Direction(isDescending: false));
    }

    private sealed class Direction(bool isDescending) : IComparer<int>
    {
        public int Compare(int x, int y) => isDescending ? y.CompareTo(x) : x.CompareTo(y);
    }

    private sealed class WithHelper : ISnapshotable<long>
    {
        private readonly Hidden _ids = new();

        public long State { get; set; }

        public void Issue() => _ids.Advance();
    }

    private sealed class WithCountingParameter(long next) : ISnapshotable<long>
    {
        public long State { get; set; }

        public long Issue() => next++;
    }

    private sealed class WithAccessors : ISnapshotable<long>
    {
        private long _saved, _unsaved;

        public long State { get => -_saved; set => _saved = -value; }

        public long Issue() => _unsaved++;
    }

    private sealed class WithSettingsAndIndex(int limit, TimeProvider service) : ISnapshotable<List<int>>
    {
        private readonly IReadOnlyList<int> _ticks = [1, 2];
        private readonly HashSet<int> _index = [];

        public List<int> State
        {
            get;
            set
            {
                field = value;
                RebuildIndex();
            }
        } = [];

        public override string ToString() => $"{limit} {service} {_ticks.Count} {_index.Count}";

        private void RebuildIndex()
        {
            _index.Clear();
            _index.UnionWith(State);
        }
    }

    private sealed class Hidden
    {
        private int _next;

        public string Name { get; set; } = "";

        public Hidden Advance()
        {
            _next++;
            return this;
        }
    }
}
