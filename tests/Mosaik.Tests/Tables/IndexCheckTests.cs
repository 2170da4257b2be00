using System.Linq.Expressions;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>Finding the rows whose index key differs from the deserialized member.</summary>
public sealed class IndexCheckTests : IDisposable
{
    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_member_is_verbatim_only_if_no_code_can_change_it()
    {
        IndexBinding[] verbatim = [Bind((Raw r) => r.Email), Bind((Wide w) => w.Time), Bind((Wide w) => w.Day), Bind((Wide w) => w.Raw.Email), Bind((Wide w) => w.Count)];
        var modified = new JsonSerializerOptions { TypeInfoResolver = new DefaultJsonTypeInfoResolver { Modifiers = { static _ => { } } } };
        IndexBinding[] others =
        [
            Bind((InSetter r) => r.Email), Bind((InConstructor r) => r.Email), Bind((InGetter r) => r.Email), Bind((InCallback r) => r.Email),
            Bind((Swapped r) => r.Email), Bind((Wide w) => w.Trimmed.Email), Bind((Raw r) => r.Email, modified),
            Bind((Wide w) => w.Count, new() { Converters = { new AbsoluteConverter() } }),
        ];
        Assert.All(verbatim, static index => Assert.True(index.IsVerbatim));
        Assert.All(others, static index => Assert.False(index.IsVerbatim));
    }

    [Theory]
    [InlineData("""{"Time":"2024-01-02T03:04:05Z"}""", true)]
    [InlineData("""{"Time":"2024-01-02T03:04:05-02:00"}""", true)]
    [InlineData("""{"Time":null}""", true)]
    [InlineData("""{"Time":"2024-01-02T03:04:05"}""", false)]
    [InlineData("""{"Time":"2024-01-02"}""", false)]
    [InlineData("""{"Time":"Z"}""", false)]
    [InlineData("{}", false)]
    public void Measuring_a_row_gives_the_size_of_its_entry_and_reveals_assumptions(string json, bool expected)
    {
        var index = Bind((Wide w) => w.Time).Definition;
        for (var length = 1; length < 80; length++)
        {
            var row = TransactionAttempt.CreateWrittenRow(new byte[length], TableItem.EncodeContent([1], Encoding.UTF8.GetBytes(json)));
            Assert.Equal((IndexEntry.Create(index, row).HeapBytes, expected), (IndexEntry.Measure(index, row, out var isExplicit), isExplicit));
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_raw_value_of_another_release_is_reported_until_it_is_corrected(bool predatesRelease) => _world.Run(async () =>
    {
        var node = await _world.StartAsync("indexes", new() { Replicas = 1 });
        var old = Open<Raw>(node, r => r.Email);
        await old.Rows.SetAsync(701, new(predatesRelease ? " a" : "a"));
        var next = Open<InSetter>(node, r => r.Email);
        await next.When.Online();
        if (!predatesRelease)
        {
            Assert.Null(await FindCauseAsync(node, "index-invalid-rows"));
            await old.Rows.SetAsync(701, new(" a"));
        }

        Assert.Contains("the key 701", await FindCauseAsync(node, "index-invalid-rows"), StringComparison.Ordinal);
        Assert.True(node.CheckReadiness().IsReady);
        await next.Rows.SetAsync(701, next.Rows.Single().Value);
        Assert.Null(await FindCauseAsync(node, "index-invalid-rows"));
    });

    [Fact]
    public void A_getter_that_throws_refuses_the_index_and_the_status_names_each_row() => _world.Run(async () =>
    {
        var node = await _world.StartAsync("indexes", new() { Replicas = 1 });
        var old = Open<Raw>(node, member: null);
        int[] keys = [70_001, 70_003];
        await old.TransactAsync(t => Array.ForEach(keys, key => t.Set(old.Rows, key, new(null))));
        var next = Open<InGetter>(node, r => r.Email);
        foreach (var key in keys)
        {
            Assert.Contains($"the key {key}", await FindCauseAsync(node, "schema-refused"), StringComparison.Ordinal);
            Assert.DoesNotContain($"{key}", node.CheckReadiness().ToString(), StringComparison.Ordinal);
            await old.Rows.SetAsync(key, new("a"));
        }

        await next.When.Online();
    });

    [Fact]
    public void A_write_that_bypasses_a_normalizing_constructor_is_refused() => _world.Run(async () =>
    {
        var users = Open<InConstructor>(await _world.StartAsync("indexes", new() { Replicas = 1 }), r => r.Email);
        await users.Rows.SetAsync(1, new(" a"));
        var error = await Assert.ThrowsAnyAsync<CollectionEncodingException>(async () => await users.Rows.SetAsync(2, new("b") { Email = " b" }));
        Assert.Contains("InConstructor.Email", error.Message, StringComparison.Ordinal);
    });

    private static Users<T> Open<T>(Network node, Expression<Func<T, string?>>? member) => node.Collections.Database("d", schema => new Users<T>(schema, member));

    private static IndexBinding<TValue> Bind<TValue, T>(Expression<Func<TValue, T>> member, JsonSerializerOptions? options = null)
    {
        var format = options is null ? JsonFormat.Default : new(options);
        var contract = ((JsonDatumCodec<TValue>)format.GetCodec<TValue>()).ReadContract;
        return new(1, isUnique: false, [new IndexMemberResolver(contract, member).Resolve<T>()], ValueCodec.Create<TValue>(format, "t"));
    }

    private async Task<string?> FindCauseAsync(Network node, string code)
    {
        await _world.DelayAsync(TimeSpan.FromSeconds(25));
        return node.Discovery.Driver.Node.Findings.GetFindings().SingleOrDefault(finding => finding.Code == code)?.Cause;
    }

    private sealed record Raw(string? Email);

    private sealed record Wide(Raw Raw, InSetter Trimmed, DayOfWeek Day, DateTimeOffset? Time)
    {
        public int? Count { get; init; }
    }

    private sealed record InSetter
    {
        public string? Email { get; init => field = value?.Trim(); }
    }

    private sealed record InGetter
    {
        public string? Email { get => field ?? throw new InvalidOperationException(); init; } = "";
    }

    private sealed record InConstructor(string? Email)
    {
        public string? Email { get; init; } = Email?.Trim();
    }

    private sealed record Swapped(string Email, string Name)
    {
        public string Email { get; } = Name;
        public string Name { get; } = Email;
    }

    private sealed class InCallback : IJsonOnDeserialized
    {
        public string? Email { get; set; }

        public void OnDeserialized() => Email = Email?.Trim();
    }

    private sealed class AbsoluteConverter : JsonConverter<int>
    {
        public override int Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => Math.Abs(reader.GetInt32());

        public override void Write(Utf8JsonWriter writer, int value, JsonSerializerOptions options) => writer.WriteNumberValue(value);
    }

    private sealed class Users<T> : Database
    {
        public Users(DatabaseSchema schema, Expression<Func<T, string?>>? member)
            : base(schema)
        {
            Rows = schema.Table<int, T>("users");
            if (member is not null)
                schema.Index(Rows, member);
        }

        public Table<int, T> Rows { get; }
    }
}
