using System.Text;
using System.Text.Json;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Restarts;
using static Mosaik.Tests.Codecs.JsonChanges;

namespace Mosaik.Tests.Codecs;

/// <summary>The comparison of JSON schemas, its effect on collections and queues, and the schema file.</summary>
public sealed class JsonCompatibilityTests : IDisposable
{
    // The schema file after the releases Customer and Taxed. Its layout is also what catalogs and directories hold, so never change it.
    private const string StoredFile = """
        {
          "format": "mosaik.net/schema/1",
          "comment": "Written by Mosaik.Testing.SchemaAssert. Commit this file. Each description is for reviewers, and is not compared.",
          "stores": {
            "table database/rows": {
              "types": "i64, format::json",
              "declared": true,
              "description": [
                "value: an object",
                "value.Credit: Int32, default 0",
                "value.Email: String",
                "value.TaxRate: Int32, default 19"
              ],
              "indexes": {},
              "layout": "AQIAAAACBGpzb24CAAFVAQYAAAABBXZhbHVlAwAAAQAAAAoFVGF4ZWQAAwVFbWFpbAUAAAZDcmVkaXQGAAAHVGF4UmF0ZQYAAAIGU3RyaW5nAAAFAAABAAQAAAIFSW50MzIAAAxqc29uLWhpc3RvcnkCAAFpgYAFACBg4Jq5lt+4CUdqeixJAmHzcxBTcWkEy1Qi01cA5P9WZ6wQUKTG5/W+XTZPjG9dFoezRyqFxnOzPrwDUtmE4ft5uO7Ag3BgfO/6rlVhrADIf62IHy3+mzWWaBwt/oPFexOQqdQDDQVlbnVtcwAA"
            }
          }
        }
        """;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory();

    private string SchemaPath => Path.Combine(_directory.FullName, "schema.json");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void Harmless_changes_pass()
    {
        Assert.Empty(Compare<Customer, Widened>());
        Assert.Empty(Compare<Customer, Taxed>());
        Assert.Empty(Compare<Customer, OnlyEmail>());
        Assert.Empty(Compare<Customer, Declared>());
        Assert.Empty(Compare<Customer, Replaced>());
        Assert.Empty(Compare<Customer, JsonElement>());
        Assert.Empty(Compare<Taxed, RaisedOnPurpose>());
        Assert.Empty(Compare<Box<int[]>, Box<HashSet<decimal?>>>());
        Assert.Empty(Compare<Box<Level>, Box<Named>>());
        Assert.Empty(Compare<Dictionary<Guid, Shortened>, Dictionary<string, Named>>());
        Assert.Empty(Compare<RoundShape, Shape>());
    }

    [Fact]
    public void A_harmful_change_names_its_place()
    {
        AssertChange<Customer, CreditRenamed>(JsonChangeKind.Renamed, "[FormerName(\"Credit\")]");
        AssertChange<JsonChanges.Tree<Customer>, JsonChanges.Tree<CreditRenamed>>(JsonChangeKind.Renamed, "value.Value.StoreCredit");
        AssertChange<Box<Customer>, Box<Dictionary<string, string>>>(JsonChangeKind.Moved, "value.Value.Email");
        AssertChange<List<Customer>, List<Retyped>>(JsonChangeKind.Unreadable, "value.[].Credit is String");
        AssertChange<Widened, Customer>(JsonChangeKind.Unreadable, "Int32 in this release and Int64");
        AssertChange<Box<int?>, Box<int>>(JsonChangeKind.Unreadable, "allows null in value.Value");
        AssertChange<Box<Named>, Box<Shortened>>(JsonChangeKind.Unreadable, "enum member Gold");
        AssertChange<Dictionary<string, int>, Dictionary<int, int>>(JsonChangeKind.Unreadable, "value.{key}");
        AssertChange<Shape, RoundShape>(JsonChangeKind.Unreadable, "square");
        AssertChange<Customer, NeedsCountry>(JsonChangeKind.Unreadable, "requires value.Country");
        AssertChange<NeedsCountry, Customer>(JsonChangeKind.RemovedRequired, "requires value.Country");
        AssertChange<Customer, WithId>(JsonChangeKind.VaryingDefault, "value.PublicId");
        AssertChange<Taxed, Raised>(JsonChangeKind.ChangedDefault, "from 19 to 21");

        static void AssertChange<TOld, TNew>(JsonChangeKind kind, string text)
        {
            var change = Compare<TOld, TNew>()[0];
            Assert.Contains(text, change.Reason, StringComparison.Ordinal);
            Assert.Equal(kind, change.Kind);
        }
    }

    [Fact]
    public void Each_renamed_property_gets_its_own_former_name() =>
        Assert.Equal([("First", "GivenName"), ("Last", "FamilyName")], Compare<Person, RenamedPerson>()
            .Where(static change => change.Kind == JsonChangeKind.Renamed).Select(static change => (change.Present?.Name, change.Absent?.Name)));

    [Fact]
    public void Only_literal_defaults_are_compared() =>
        Assert.Equal(["Rate", "Tier", "Limit"], Compare<Rates, OtherRates>().Select(static change => change.Absent?.Name));

    [Fact]
    public void Every_recorded_release_is_compared()
    {
        Assert.True(Assert.Single(JsonHistory.FindChanges(Describe<Raised>(), Describe<Taxed>())).NeedsValue);
        Assert.False(Assert.Single(JsonHistory.FindChanges(Describe<Raised>(), Record(Describe<Customer>(), Describe<Taxed>()))).NeedsValue);
        Assert.NotEmpty(JsonHistory.FindChanges(Describe<Retyped>(), Record(Describe<Customer>(), Describe<OnlyEmail>())));
        Assert.Empty(JsonHistory.FindChanges(Describe<CreditRenamed>(), Record(Describe<Customer>(), Describe<OnlyEmail>())));
        Assert.NotEmpty(JsonHistory.FindChanges(Describe<CreditRenamed>(), Record(Describe<Customer>(), Describe<OnlyEmail>(), Describe<Customer>())));
    }

    [Fact]
    public void A_late_former_name_is_not_taken_for_a_rollback()
    {
        // The layout of Late.Customer, as release 0.4 has stored it. The renames follow the schemas of its history.
        const string Frozen = "AQIAAAACBGpzb24CAAFVAQcAAAABBXZhbHVlAwAAAQAAAAoIQ3VzdG9tZXIAAgVFbWFpbAcAAgZDcmVkaXQGAAICBlN0cmluZwAABQAAAQAEAAACBUludDMyAAAFAAEBAA"
            + "QAAAxqc29uLWhpc3RvcnkCAAFYgTADACAQxpyfAhpV4UjIDuWuQjFkdZBMoQL5iQOI/a22piBA4OX/W/e1vTDs51qOi41I5ORX24zqIBIbTqHXuPVgg2CBYX83zVIIC92vNr/aZlQnv9pmVA0FZW51bXMAAA==";
        var stored = Record(Describe<Customer>(), Describe<CreditRenamed>());
        foreach (var late in new[] { Describe<Late.Customer>(), LayoutRecord.Parse(Frozen) })
        {
            Assert.False(Assert.Single(JsonHistory.FindChanges(late, stored)).NeedsValue);
            Assert.Empty(JsonHistory.FindChanges(late, Record(stored, Describe<Customer>())));
        }

        Assert.Empty(JsonHistory.FindChanges(Describe<Customer>(), stored));
        Assert.Empty(JsonHistory.FindChanges(Describe<LateOnPurpose>(), stored));
    }

    [Fact]
    public void An_older_library_keeps_the_history_and_its_successor_is_not_a_new_release()
    {
        var stored = JsonHistory.RemoveFrom(Describe<NeedsCountry>()).Merge(Record(Describe<Customer>(), Describe<Taxed>()));
        Assert.Equal(3, JsonHistory.Read(stored)?.Schemas.Length);
        Assert.DoesNotContain(JsonHistory.FindChanges(Describe<NeedsCountry>(), stored), static change => !change.NeedsValue);
    }

    [Fact]
    public void A_former_name_follows_the_naming_policy()
    {
        var codec = ValueCodec.Create<List<Declared>>(DatumFormat.Json(new JsonSerializerOptions(JsonSerializerDefaults.Web)), "test");
        var json = codec.Encode([new("a", 5)]);
        Assert.Equal("""[{"email":"a","credit":5}]""", Encoding.UTF8.GetString(json));
        Assert.Equal([new("a", 5)], codec.Decode(json));
    }

    [Theory, Slow, InlineData(false), InlineData(true)]
    public void A_collection_and_a_queue_refuse_a_rename(bool hasNewDisk)
    {
        using var stored = new StoredWorld();
        stored.Run(async () =>
        {
            var hosts = await stored.StartAsync(3);
            var options = new CollectionOptions { Safety = Safety.Majority(3), Format = DatumFormat.Json() };
            var maps = Array.ConvertAll(hosts, host => host.Node.Collections.Map<int, Customer>("customers", options));
            var queues = Array.ConvertAll(hosts, host => host.Node.Jobs.WorkQueue<Customer>("mails", new() { Safety = Safety.Majority(3) }));
            await maps[0].SetAsync(1, new("a", 250));
            await queues[0].EnqueueAsync(new("a", 250));
            await stored.World.DelayAsync(2);
            for (var attempt = 0; attempt < 2; attempt++) // the second attempt must not look like a rollback
            {
                var map = await RestartAsync<CreditRenamed>();
                Assert.False(map.When.Online().IsMet);
            }

            Assert.True(hosts[2].Log.Lines.Count(line => line.Id == 4201 && line.Text.Contains("StoreCredit", StringComparison.Ordinal)) >= 2);
            Assert.Equal(new("a", 250), (await RestartAsync<Declared>())[1]);

            async Task<Map<int, T>> RestartAsync<T>()
                where T : notnull
            {
                await stored.StopAsync(hosts[2]);
                hosts[2].Disk = hasNewDisk ? stored.NewDisk() : hosts[2].Disk;
                await stored.StartAsync(hosts[2]);
                await stored.DiscoverAllAsync();
                _ = hosts[2].Node.Jobs.WorkQueue<T>("mails", new() { Safety = Safety.Majority(3) });
                var map = hosts[2].Node.Collections.Map<int, T>("customers", options);
                await stored.World.DelayAsync(10);
                return map;
            }
        });
    }

    [Fact]
    public void The_schema_file_records_harmless_releases_and_refuses_the_others()
    {
        AssertFails("has been created", () => Check<Customer>());
        Assert.Empty(Check<Customer>());
        Assert.Contains("changed types", Check<Taxed>(), StringComparison.Ordinal);
        AssertFails("would stop at the table database/rows", () => Check<Raised>());
        AssertFails("would stop", () => Check<CreditRenamed>());
        AssertFails("would start empty", () => SchemaAssert.Compatible(SchemaPath, static schema => new Shop<Taxed>(schema, table: "people")));
        Assert.Empty(Check<Taxed>());
        Check<Customer>();
        Assert.Contains("builds the unique index UserName", Check<WithUserName>(static (schema, rows) => schema.UniqueIndex(rows, row => row.UserName)), StringComparison.Ordinal);
        AssertFails("UserName is still enforced", () => Check<Customer>());
    }

    [Fact]
    public void The_schema_file_covers_the_collections_and_queues_of_a_node()
    {
        AssertFails("has been created", CheckNode<Customer, Customer>);
        Assert.Empty(CheckNode<Customer, Customer>());
        AssertFails("customers", CheckNode<Retyped, Customer>);
        AssertFails("mails", CheckNode<Customer, Renamed>);

        string CheckNode<TValue, TJob>()
            where TValue : notnull
            where TJob : notnull
        {
            using var world = new SimulatedWorld();
            var steps = "";
            world.Run(async () =>
            {
                var node = await world.StartAsync("shop", new NetworkOptions { Replicas = 1, Format = DatumFormat.Json() });
                _ = (node.Collections.Map<int, TValue>("customers"), node.Jobs.WorkQueue<TJob>("mails"));
                steps = SchemaAssert.Compatible(SchemaPath, node);
            });
            return steps;
        }
    }

    [Fact]
    public void The_stored_schema_file_keeps_its_meaning_in_any_encoding()
    {
        File.WriteAllText(SchemaPath, StoredFile.ReplaceLineEndings("\r\n"), Encoding.Unicode);
        Assert.Empty(Check<Taxed>());
        AssertFails("from 19 to 21", () => Check<Raised>());
        File.WriteAllText(SchemaPath, StoredFile.Replace("\"layout\": \"", "\"layout\": \"AAAA", StringComparison.Ordinal));
        AssertFails("is damaged", () => Check<Taxed>());
    }

    private static Layout Describe<T>() => Assert.IsType<Layout>(ValueCodec.Create<T>(DatumFormat.Json(), "test").CreateLayout([]));

    private static Layout Record(params Layout[] releases) => releases.Aggregate(static (stored, release) => new LayoutRecord(release).Merge(stored).Layout);

    private static List<JsonChange> Compare<TOld, TNew>() => JsonHistory.FindChanges(Describe<TNew>(), Describe<TOld>());

    private static void AssertFails(string text, Func<string> check) =>
        Assert.Contains(text, Assert.Throws<InvalidOperationException>(check).Message, StringComparison.Ordinal);

    private string Check<T>(Action<DatabaseSchema, Table<long, T>>? addIndexes = null) => SchemaAssert.Compatible(SchemaPath, schema => new Shop<T>(schema, addIndexes));
}
