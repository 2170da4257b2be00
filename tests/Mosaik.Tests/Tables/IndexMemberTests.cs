using System.Linq.Expressions;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Codecs.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;

namespace Mosaik.Tests.Tables;

/// <summary>How lambdas become index definitions.</summary>
public sealed class IndexMemberTests
{
    [Fact]
    public void A_missing_member_has_the_default_that_the_application_reads()
    {
        Assert.Equal(["\"free\""], GetDefaults((User u) => u.Plan));
        Assert.Equal(["7"], GetDefaults((User u) => u.Score));
        Assert.Equal(["false"], GetDefaults((User u) => u.IsLocked));
        Assert.Equal(["null"], GetDefaults((User u) => u.Day!.Value));
        Assert.Equal(["null"], GetDefaults((User u) => u.NamedDay));
        Assert.Equal(["\"Rome\"", "\"Oslo\""], GetDefaults((User u) => u.Home.City));
        Assert.Equal(["null", "0"], GetDefaults((User u) => (int?)u.Work!.Zip));
        Assert.Equal(["3"], GetDefaults((Validated v) => v.Rank));
        Assert.Equal(["null"], GetDefaults((Animal a) => a.Name));
        Assert.Empty(GetDefaults((int? count) => count));
    }

    [Fact]
    public void A_default_that_is_not_constant_stays_out_of_the_id()
    {
        Assert.Equal([""], GetDefaults((User u) => u.Id));
        Assert.Equal([""], GetDefaults((User u) => u.Joined));
        Assert.Equal([""], GetDefaults((User u) => u.UnixSeconds));
        Assert.Equal([""], GetDefaults((User u) => u.Host));
        Assert.Equal([""], GetDefaults((User u) => u.Login));
        Assert.Equal([""], GetDefaults((User u) => u.Tenant));
        Assert.Equal([""], GetDefaults((Animal a) => a.Legs));
    }

    [Fact]
    public void A_lambda_keeps_its_definition_so_that_an_upgrade_rebuilds_no_index() => Assert.Equal(
        "010001" + "04000001" + "0556616c7565" + "0130" + "03" + "054c6f63616c04" + "0b556e73706563696669656400" + "0355746302",
        Convert.ToHexStringLower(new IndexDefinition(1, isUnique: false, Resolve((Wrapper<DateTimeKind> w) => w.Value).Member).Encoded));

    [Fact]
    public void An_id_with_a_converter_is_normalized_like_its_content()
    {
        Assert.Equal(
            [IndexType.Guid, IndexType.Timestamp, IndexType.Timestamp, IndexType.Duration, IndexType.Scalar, IndexType.Scalar],
            [Describe<Guid>(), Describe<DateTime>(), Describe<DateTimeOffset>(), Describe<TimeSpan>(), Describe<string>(), Describe<long>()]);
        Assert.Throws<MosaikConfigurationException>(() => Describe<KeyValuePair<int, int>>());

        static IndexType Describe<T>() => Resolve((Wrapper<T> w) => w, new() { Converters = { new WrapperConverter<T>() } }).Member.Type;
    }

    [Fact]
    public void A_row_whose_json_differs_from_its_value_is_reported()
    {
        var index = new IndexBinding<User>(
            1, isUnique: false, [Resolve((User u) => u.Plan), Resolve((User u) => u.Login), Resolve((User u) => u.Code)], ValueCodec.Create<User>(JsonFormat.Default, "t"));
        Assert.Null(index.FindMismatch("""{"Tenant":1,"Login":"a","Code":"x"}"""u8));
        Assert.Contains("User.Login", index.FindMismatch("""{"Tenant":1,"Email":"a"}"""u8), StringComparison.Ordinal);
        Assert.Contains("User.Code", index.FindMismatch("""{"Tenant":1,"Login":"a","Code":" x"}"""u8), StringComparison.Ordinal);
    }

    [Fact]
    public void A_refusal_names_the_member_and_the_fix()
    {
        AssertRefused((User u) => u.Upper, "is computed");
        AssertRefused((User u) => u.Lower, "is computed");
        AssertRefused((Animal a) => a.Sound, "is computed");
        AssertRefused((Animal a) => ((Bird)a).Legs, "in the base class");
        AssertRefused((User u) => u.Secret, "[JsonIgnore]");
        AssertRefused((User u) => u.Email.ToLowerInvariant(), "ignoreAsciiCase");
        AssertRefused((User u) => u.Score + 1, "not a path");
        AssertRefused((User u) => DateTime.UnixEpoch, "not a path");
        AssertRefused((User u) => new { u.Email, u.Plan }, "one lambda for each");
        AssertRefused((User u) => u.Home, "one lambda for each");
        AssertRefused((User u) => u.Joined.Year, "its own property");
        AssertRefused((User u) => u.Tags, "another table");
        AssertRefused((User u) => u.Weight, "a decimal");
        AssertRefused((User u) => u.Birthday, "without that converter");
        AssertRefused((User u) => u.Home.City, "ReferenceHandler", new() { ReferenceHandler = ReferenceHandler.Preserve });
        AssertRefused((User u) => u.Change, "PropertyNameCaseInsensitive", JsonSerializerOptions.Web);

        static void AssertRefused<TValue, T>(Expression<Func<TValue, T>> member, string text, JsonSerializerOptions? options = null)
        {
            var message = Assert.Throws<MosaikConfigurationException>(() => Resolve(member, options)).Message;
            Assert.Contains(member.ToString(), message, StringComparison.Ordinal);
            Assert.Contains(text, message, StringComparison.Ordinal);
        }
    }

    private static IndexMemberBinding Resolve<TValue, T>(Expression<Func<TValue, T>> member, JsonSerializerOptions? options = null)
    {
        var codec = (JsonDatumCodec<TValue>)(options is null ? JsonFormat.Default : new(options)).GetCodec<TValue>();
        return new IndexMemberResolver(codec.UnderlyingReadContract!, member).Resolve<T>();
    }

    private static string[] GetDefaults<TValue, T>(Expression<Func<TValue, T>> member) =>
        Array.ConvertAll(Resolve(member).Member.Path, static step => Encoding.UTF8.GetString(step.Default));

    private readonly record struct Wrapper<T>(T? Value);

    private sealed class WrapperConverter<T> : JsonConverter<Wrapper<T>>
    {
        public override Wrapper<T> Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => new(JsonSerializer.Deserialize<T>(ref reader, options));

        public override void Write(Utf8JsonWriter writer, Wrapper<T> value, JsonSerializerOptions options) => JsonSerializer.Serialize(writer, value.Value, options);
    }

    private sealed record Address(int Zip, string City = "Oslo");

    private sealed record User(string Email, DayOfWeek? Day, Address? Work, string[] Tags, double Weight, string Plan = "free")
    {
        public required int Tenant { get; init; }
        public int Score { get; init; } = 7;
        public bool IsLocked { get; private set; }
        public Address Home { get; init; } = new(1, "Rome");
        public Guid Id { get; init; } = Guid.NewGuid();
        public DateTime Joined { get; init; } = DateTime.Today;
        public long UnixSeconds { get; init; } = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
        public string Host { get; init; } = Environment.MachineName;
        public string Login { get; init; } = Email;
        public string? Code { get; init => field = value?.Trim(); }
        public string Upper => Email.ToUpperInvariant();
        public string Lower { get => Email.ToLowerInvariant(); init => _ = value; }
        [JsonIgnore]
        public string? Secret { get; init; }
        [JsonPropertyName("Änderung")]
        public int Change { get; init; }
        [JsonConverter(typeof(JsonStringEnumConverter))]
        public DayOfWeek? NamedDay { get; init; }
        [JsonConverter(typeof(DayNumberConverter))]
        public DateOnly Birthday { get; init; }
    }

    private sealed record Validated(string Email, int Rank = 3)
    {
        public string Email { get; } = Email.Contains('@', StringComparison.Ordinal) ? Email : throw new FormatException();
    }

    [JsonDerivedType(typeof(Dog), "dog"), JsonDerivedType(typeof(Bird), "bird")]
    private abstract record Animal(string Name, int Legs)
    {
        public virtual string? Sound { get; }
    }

    private sealed record Dog(string Name, int Legs = 4) : Animal(Name, Legs)
    {
        public override string Sound => "woof";
    }

    private sealed record Bird(string Name, int Legs = 2) : Animal(Name, Legs);

    private sealed class DayNumberConverter : JsonConverter<DateOnly>
    {
        public override DateOnly Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => DateOnly.FromDayNumber(reader.GetInt32());

        public override void Write(Utf8JsonWriter writer, DateOnly value, JsonSerializerOptions options) => writer.WriteNumberValue(value.DayNumber);
    }
}
