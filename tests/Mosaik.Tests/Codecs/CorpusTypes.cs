using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Numerics;
using System.Text.Json.Serialization;

namespace Mosaik.Tests.Codecs;

/// <summary>Entities, value objects and events, written in the ways in which applications write them.</summary>
internal static class CorpusTypes
{
    internal interface IEvent;

    internal sealed record Line(string Sku, int Count);

    internal record struct Point(int X, int Y);

    internal readonly record struct OrderId(Guid Value);

    internal sealed record Envelope<T>(T Body, string? Trace = null);

    internal record Notice(int Order) : IEvent;

    internal sealed record Refunded(int Order, decimal Amount) : Notice(Order);

    internal sealed record Canceled(int Order) : Notice(Order);

    [JsonDerivedType(typeof(Card), "card"), JsonDerivedType(typeof(Cash), 2)]
    internal abstract record Payment { public Guid Id { get; } = Guid.NewGuid(); }

    internal sealed record Card(string Digits) : Payment;

    internal sealed record Cash : Payment;

    internal sealed record Message(string Text) { public Guid Id { get; } = Guid.NewGuid(); }

    internal sealed record Tree(int Value, Tree[] Children);

    internal sealed record Aged(DateTime Created) { public TimeSpan Age => DateTime.UtcNow - Created; }

    internal sealed class Settings { public bool IsOn { get; set; } = true; public required string Name { get; init; } }

    internal sealed class Fields { public readonly Guid Id = Guid.NewGuid(); public int Count; }

    internal readonly struct Money(decimal amount, string currency) { public decimal Amount { get; } = amount; public string Currency { get; } = currency; }

    internal readonly struct Meters(double value) { public double Value => value; }

    internal readonly struct Secret(int value) { public int Reveal() => value; }

    internal sealed class Email(string address) { public string Address { get; } = address.Trim(); }

    internal sealed class Taxed(int price) { public int Price { get; } = price * 2; }

    internal abstract class Entity<TId> { public TId? Id { get; protected set; } public int Version { get; internal set; } }

    internal sealed class Customer : Entity<OrderId> { public static Customer Register() => new() { Id = new(Guid.NewGuid()), Version = 3 }; }

    internal sealed class Account { public decimal Balance { get; private set; } public static Account With(decimal amount) => new() { Balance = amount }; }

    internal sealed class Stock { public int Count { get; private set => field = Math.Max(0, value); } public static Stock With(int count) => new() { Count = count }; }

    internal sealed class Holder<T> { public T? Value { get; private set; } public Holder<T> With(T value) { Value = value; return this; } }

    internal sealed class Ticket { private Ticket() { } public int Seat { get; private init; } public static Ticket For(int seat) => new() { Seat = seat }; }

    internal sealed class Voucher { [JsonConstructor] private Voucher() { } public int Code { get; private init; } public static Voucher For(int code) => new() { Code = code }; }

    internal sealed class Basket { public List<Line> Lines { get; } = []; }

    internal sealed class Roles { public List<string> Names { get; } = ["user"]; }

    internal sealed class Headers { public Dictionary<string, string> All { get; } = new(StringComparer.OrdinalIgnoreCase); }

    internal sealed class Populated { [JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)] public List<int> Items { get; } = []; }

    internal sealed class Profile { public Settings Settings { get; } = new() { Name = "default" }; }

    internal sealed class Page : List<int> { public int Total { get; set; } }

    internal sealed class Lines : Collection<Line>;

    internal sealed class Order
    {
        private readonly List<Line> _items = [];
        private readonly HashSet<string> _tags = [];
        private List<Notice>? _notices;
        private int[] _counts = [];

        public IReadOnlyCollection<Line> Lines => _items.AsReadOnly();
        public IEnumerable<string> Tags => _tags;
        public IReadOnlyList<Notice>? Notices => _notices?.AsReadOnly();
        public ImmutableList<int> Counts => _counts.ToImmutableList();
        public int Total => _items.Sum(static line => line.Count);

        public Order Add(Line line)
        {
            _items.Add(line);
            _tags.Add(line.Sku);
            (_notices, _counts) = ([new(1)], [line.Count]);
            return this;
        }
    }

    internal sealed class Aggregate
    {
        private readonly List<IEvent> _events = [];

        public int Id { get; init; }
        public IReadOnlyList<IEvent> Events => _events;

        public Aggregate Raise() { _events.Add(new Notice(1)); return this; }
    }

    internal sealed class Wallet
    {
        private int _cents;

        public string? Owner { get; set; }
        public decimal Euros => _cents / 100m;

        public Wallet Add(int cents) { _cents += cents; return this; }
    }

    internal sealed class Person
    {
        private readonly Lock _lock = new();
        private string? _display;

        public string Name { get; set; } = "";
        public string Display { get { lock (_lock) return _display ??= Name.ToUpperInvariant(); } }
        public string Initial => field ??= Name[..1];
        public Guid Nonce => Guid.NewGuid();
        public object SyncRoot { get; } = new();
        [JsonIgnore] public string? Password { get; set; }
        public bool HasPassword => Password is not null;
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenReading)] public int Hits { get; set; }
        public long Now { get => DateTime.UtcNow.Ticks; set { } }
    }

    internal sealed class Root<TEvent>
    {
        private readonly List<TEvent> _events = [];

        public IReadOnlyCollection<TEvent> DomainEvents => _events.AsReadOnly();

        public Root<TEvent> Raise(TEvent raised) { _events.Add(raised); return this; }
    }

    internal sealed class Shipment
    {
        private readonly Lock _lock = new();

        public int Id { get; set; }
        [JsonIgnore] public Line? Line { get; set; }
        public int Count { get { lock (_lock) return Loaded().Count; } }

        private Line Loaded() => Line ?? throw new InvalidOperationException("The line is not loaded.");
    }

    internal sealed class Login
    {
        private int? _hash;

        public int Id { get; set; }
        [JsonIgnore] public string? Password { get; set; }
        public bool HasPassword => Password is not null;

        public Login Touch() { _hash = HashCode.Combine(_hash, Id); return this; }
    }

    internal sealed class Summed : IJsonOnDeserialized
    {
        public List<int> Items { get; init; } = [];
        public int Sum { get; private set; }

        public void OnDeserialized() => Sum += Items.Sum();
    }

    internal sealed class Tagged
    {
        private readonly List<string> _tags = [];

        public IReadOnlyList<string> Tags => _tags;
        public string Text { get => string.Join(',', _tags); set => _tags.AddRange(value.Split(',')); }
    }

    internal sealed class Limited { public BigInteger Max { get; } = 100; }

    internal sealed class Named { public string Name { get; set; } = ""; public char Initial => Name[0]; }

    internal sealed class Team { public Named Lead { get; } = new(); }

    internal sealed class Journal
    {
        private readonly List<int> _wrapped = [], _exposed = [];

        public Journal() => (Wrapped, Exposed) = (_wrapped.AsReadOnly(), _exposed);

        public IReadOnlyList<int> Wrapped { get; }
        public IReadOnlyList<int> Exposed { get; }

        public Journal Add(int entry) { _wrapped.Add(entry); _exposed.Add(entry); return this; }
    }

    internal sealed class Link { public Link? Next { get; set; } }
}
