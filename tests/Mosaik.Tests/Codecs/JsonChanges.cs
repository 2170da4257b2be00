using System.Text.Json.Serialization;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Tests.Codecs;

/// <summary>Releases of JSON types, most of which follow <see cref="Customer"/>.</summary>
public static class JsonChanges
{
    public enum Level { Basic, Gold }

    [JsonConverter(typeof(JsonStringEnumConverter<Named>))]
    public enum Named { Basic, Gold }

    [JsonConverter(typeof(JsonStringEnumConverter<Shortened>))]
    public enum Shortened { Basic }

    public sealed record Customer(string Email, int Credit);

    public sealed record Renamed(string EmailAddress, int StoreCredit);

    public sealed record CreditRenamed(string Email, int StoreCredit);

    public sealed record Declared([FormerName("Email")] string EmailAddress, [property: FormerName("Credit")] int StoreCredit);

    [IntendedChange("Credit")]
    public sealed record Replaced(string Email, int Points);

    /// <summary>Has the same schema as <see cref="JsonChanges.Customer"/>, including the name of the type.</summary>
    public static class Late
    {
        public sealed record Customer(string Email, [FormerName("Credit")] int StoreCredit);
    }

    [IntendedChange("StoreCredit")]
    public sealed record LateOnPurpose(string Email, [FormerName("Credit")] int StoreCredit);

    [IntendedChange("Credit")]
    public sealed record CreditRenamedOnPurpose(string Email, int StoreCredit);

    public sealed record BothCredits(string Email, int Credit, int StoreCredit);

    public sealed record Person(string First, string Last);

    public sealed record RenamedPerson(string GivenName, string FamilyName);

    public sealed record Stamped(string Email, int Credit)
    {
        public long Stamp { get; set; } = Environment.ProcessId;
    }

    /// <summary>The same program as <see cref="Stamped"/>, in a process whose clock has advanced between two reads of the default.</summary>
    public sealed record StampedAgain(string Email, int Credit)
    {
        private static long Clock;

        public long Stamp { get; set; } = Interlocked.Increment(ref Clock);
    }

    public sealed record OnlyEmail(string Email);

    public sealed record Widened(string Email, long Credit);

    public sealed record Retyped(string Email, string Credit);

    public sealed record Taxed(string Email, int Credit, int TaxRate = 19);

    public sealed record TaxReport<TRate>(string Email, int Credit, TRate TaxRate);

    public sealed record Raised(string Email, int Credit, int TaxRate = 21);

    [IntendedChange(nameof(TaxRate))]
    public sealed record RaisedOnPurpose(string Email, int Credit, int TaxRate = 21);

    public sealed record WithId(string Email, int Credit)
    {
        public Guid PublicId { get; set; } = Guid.NewGuid();
    }

    public sealed record WithCountry(string Email, int Credit, string? Country = null);

    public sealed record NeedsCountry(string Email, int Credit)
    {
        public required string Country { get; init; }
    }

    public sealed record NeedsCountryAndNote(string Email, int Credit, string? Note = null)
    {
        public required string Country { get; init; }
    }

    public sealed record WithUserName(string Email, int Credit)
    {
        public string UserName { get; set; } = "";
    }

    public sealed record Box<T>(T Value);

    public sealed record Tree<T>(T Value, List<Tree<T>> Children);

    public sealed class Rates
    {
        public decimal Rate { get; set; } = 0.19m;

        public string Tier { get; set; } = "basic";

        public long? Limit { get; set; } = 1000;

        public int Process { get; set; } = Environment.ProcessId;
    }

    public sealed class OtherRates
    {
        public decimal Rate { get; set; } = 0.21m;

        public string Tier { get; set; } = "gold";

        public long? Limit { get; set; } = 2000;

        public int Process { get; set; } = Environment.ProcessId + 1;
    }

    [JsonDerivedType(typeof(Circle), "circle"), JsonDerivedType(typeof(Square), "square")]
    public abstract record Shape;

    public sealed record Circle(int Radius) : Shape;

    public sealed record Square(int Side) : Shape;

    [JsonDerivedType(typeof(Ring), "circle")]
    public abstract record RoundShape;

    public sealed record Ring(int Radius) : RoundShape;

    public sealed class Shop<T> : Database
    {
        public Shop(DatabaseSchema schema, Action<DatabaseSchema, Table<long, T>>? addIndexes = null, string table = "rows")
            : base(schema)
        {
            Rows = schema.Table<long, T>(table);
            addIndexes?.Invoke(schema, Rows);
        }

        public Table<long, T> Rows { get; }
    }
}
