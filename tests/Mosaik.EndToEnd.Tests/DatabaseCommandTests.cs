using System.Net;
using Mosaik.Backups.Driver;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests;

/// <summary>The CLI reads, writes, drops, backs up and recovers the tables of a database.</summary>
[Slow]
public sealed class DatabaseCommandTests : IAsyncDisposable
{
    private const string AnnLine = """{"key":{"Item1":"eu","Item2":1},"value":{"Email":"ann"}}""" + "\n";

    private static readonly CollectionOptions Patient = new() { WriteTimeout = BusyMachine.Timeout };

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("mosaik-database-");
    private readonly List<Network> _nodes = [];

    private string[] ConnectArguments => ["--network", "e2e-database", "--listen", "127.0.0.1:0", "--wait", "300s", "--peer", _nodes[0].Local.Address.ToString()];

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes)
            await node.DisposeAsync();
        _root.Delete(recursive: true);
    }

    [Fact]
    public async Task Table_commands_use_the_catalog_and_maintain_the_indexes()
    {
        var node = await StartAsync("a");
        var shop = await OpenAsync(node);
        await RunAsync(0, "", "table", "set", "main/customers", """["eu", 2]""", """{"email":"bob"}""");
        Assert.Equal(("eu", 2), (await shop.ByEmail.GetAsync("bob"))?.Key);
        await RunAsync(1, "the same Email", "table", "set", "main/customers", """["eu", 3]""", """{"Email":"ann"}""");
        await RunAsync(1, "Item2 is missing", "table", "get", "main/customers", """["eu"]""");
        await RunAsync(0, "", "table", "remove", "main/customers", """["eu", 2]""");
        Assert.Equal(AnnLine, await RunAsync(0, "", "table", "export", "main/customers", "-", "--prefix", "eu"));
        Assert.Equal(AnnLine, await RunAsync(0, "may be stale", "table", "export", "main/customers", "-", "--from", "a"));
        await RunAsync(1, "its tables are customers, stock", "table", "dump", "main/orders");
        await RunAsync(1, "omit --key and --value", "table", "dump", "main/stock", "--key", "u64");

        string[] emails = ["bob", "eve", "kim", "ann", "zoe"];
        await File.WriteAllLinesAsync(PathOf("rows"), emails.Select(static (email, i) => $$$"""{"key":{"Item1":"us","Item2":{{{i}}}},"value":{"Email":"{{{email}}}"}}"""));
        await RunAsync(1, """{"Item1":"us","Item2":3} has the same Email "ann" as the stored row""", "table", "import", "main/customers", PathOf("rows"));
        Assert.Single(await shop.Customers.GetSnapshotAsync());

        await RunAsync(0, "", "table", "set", "main/stock", "tea", "1");
        var standalone = node.Collections.Table<string, int>("main/stock", Patient with { AllowEmptyStart = true });
        await standalone.When.Online();
        await RunAsync(0, "", "table", "set", "main/stock", "tea", "2");
        Assert.Equal((1, 2), ((await shop.Stock.GetAsync("tea"))?.Value, (await standalone.GetAsync("tea"))?.Value));
    }

    [Fact]
    public async Task An_operator_queries_an_index_and_moves_the_database_through_CSV()
    {
        var shop = await OpenAsync(await StartAsync("a"));
        await shop.Customers.SetAsync(("us", 1), new("=1"));
        await shop.Stock.SetAsync("007", -3, TimeSpan.FromDays(1));
        await RunAsync(1, "lacks value.Email", "table", "set", "main/customers", """["eu", 1]""", "{}");
        Assert.Equal(AnnLine, await RunAsync(0, "", "table", "export", "main/customers", "-", "--index", "Email", "--match", "ann"));
        await RunAsync(1, "its indexes are Email", "table", "dump", "main/customers", "--index", "Name");
        await RunAsync(2, "--delimiter needs --csv", "table", "export", "main/customers", "-", "--delimiter", ";");

        await RunAsync(0, "exported 3 rows of 2 tables at revision", "database", "export", "main", PathOf("export"), "--csv", "--delimiter", ";");
        Assert.Equal("key.Item1;key.Item2;'Email\n\"eu\";1;\"ann\"\n\"us\";1;\"'=1\"\n", await File.ReadAllTextAsync(PathOf("export/customers.csv")));
        await RunAsync(1, "already exists", "database", "export", "main", PathOf("export"));
        var expiresAt = shop.Stock.Find("007")?.ExpiresAt;
        await shop.Customers.ClearAsync();
        await shop.Stock.ClearAsync();
        await RunAsync(1, "pass --csv", "table", "import", "main/stock", PathOf("export/stock.csv"));
        await RunAsync(0, "imported 1 item", "table", "import", "main/stock", PathOf("export/stock.csv"), "--csv");
        await RunAsync(0, "imported 2 items", "table", "import", "main/customers", PathOf("export/customers.csv"), "--csv", "--column", "Email=Email", "--null", "");
        var stock = await shop.Stock.GetAsync("007");
        Assert.Equal((-3, expiresAt, ("us", 1)), (stock?.Value, stock?.ExpiresAt, (await shop.ByEmail.GetAsync("=1"))?.Key));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Only_what_no_member_declares_can_be_dropped(bool hasSecret)
    {
        var options = hasSecret ? Patient with { Secret = UniqueId.From("s") } : Patient;
        string[] secret = hasSecret ? ["--collection-secret", "s"] : [];
        string[] drop = ["database", "drop", "main/customers", "--yes", .. secret];
        var current = (await StartAsync("a")).Collections.Database("main", static schema => new Warehouse(schema), options);
        var previous = await StartAsync("b", new() { SharesStatus = !hasSecret });
        await OpenAsync(previous, options with { Role = GroupRole.Learner });
        await RunAsync(1, hasSecret ? "may declare the table 'customers'" : "is declared by b", drop);

        await previous.DisposeAsync();
        await BusyMachine.UntilAsync(() => !_nodes[0].Discovery.Catalog.PeersOf(current.GroupId).Any());
        var status = await RunAsync(0, "has unused tables or indexes", "status");
        Assert.Equal(!hasSecret, status.Contains("Email", StringComparison.Ordinal));
        await RunAsync(0, "dropped the unique index Email", [.. drop, "--index", "Email"]);
        Assert.Matches(@"\ncustomers +- +table +ready +1 .* none .*\nstock .* a ", await RunAsync(0, "", ["database", "show", "main", .. secret]));
        await RunAsync(1, "has no index ''", [.. drop, "--index", ""]);
        await RunAsync(0, "with 1 row", drop);
        Assert.Equal("stock", Assert.Single(current.ReadState().Catalog.Tables).Name);
    }

    [Fact]
    public async Task One_table_is_exported_from_the_backup_and_the_database_is_restored_as_a_whole()
    {
        var url = new Uri(PathOf("backup")).AbsoluteUri;
        var node = await StartAsync("a", new() { Backup = url });
        var shop = await OpenAsync(node);
        await node.Collections.Map<int, int>("main/map", Patient).SetAsync(1, 2);
        await UntilBackedUpAsync();
        await shop.Stock.SetAsync("tea", 1); // follows the first snapshot
        await UntilBackedUpAsync();
        var time = DateTimeOffset.UtcNow.AddMilliseconds(50);
        await BusyMachine.UntilAsync(() => DateTimeOffset.UtcNow > time.AddMilliseconds(50));
        await shop.Customers.ClearAsync();
        await shop.Stock.SetAsync("tea", 2);
        await UntilBackedUpAsync();

        await RunAsync(1, "mosaik backup export --to TIME URL main/customers", "backup", "restore", "main/customers", "--yes", "--to", $"{time:O}");
        await RunOfflineAsync(0, "is intact", "backup", "verify", url);
        await RunOfflineAsync(0, "exported 0 items", "backup", "export", url, "main/customers");
        await RunOfflineAsync(0, """{"key":"tea","value":1}""", "backup", "export", url, "main/stock", "--to", $"{time:O}");
        await RunOfflineAsync(0, """{"key":1,"value":2}""", "backup", "export", url, "main/map");
        await RunOfflineAsync(1, "not a database", "backup", "export", url, "main/map/rows");
        await RunOfflineAsync(1, "DATABASE/TABLE", "backup", "export", url, "main");
        await RunOfflineAsync(1, "the backup ends at", "backup", "export", url, "main/stock", "--to", $"{time.AddDays(1):O}");
        await RunOfflineAsync(1, "precedes the start", "backup", "export", url, "main/stock", "--to", "2020-01-01T00:00Z");
        await RunOfflineAsync(0, "exported 1 item", "backup", "export", url, "main/customers", PathOf("rows"), "--to", $"{time:O}");
        await RunAsync(0, "imported 1 item", "table", "import", "main/customers", PathOf("rows"));
        Assert.Equal(2, (await shop.Stock.GetAsync("tea"))?.Value);
        await AssertAnnIsIndexedAsync(shop);

        await RunAsync(0, "restored 1 group", "backup", "restore", "main", "--yes", "--to", $"{time:O}");
        Assert.Equal(1, (await shop.Stock.GetAsync("tea"))?.Value);
        await AssertAnnIsIndexedAsync(shop);

        Task UntilBackedUpAsync() =>
            BusyMachine.UntilAsync(() => node.Groups.Context.Backup?.GetStatus(node.Groups.Drivers).Groups.Count(static group => group.Lag == TimeSpan.Zero) == 2);
    }

    [Fact]
    public async Task A_backup_file_contains_the_catalog_and_the_rows()
    {
        await OpenAsync(await StartAsync("a"));
        await RunOfflineAsync(0, "", "group", "backup", "main", PathOf("file"), "--data", PathOf("a"));
        await _nodes[0].DisposeAsync();
        _nodes.Clear();

        await RunOfflineAsync(0, "", "group", "restore", PathOf("file"), "--data", PathOf("b"));

        Assert.Equal(AnnLine, await RunOfflineAsync(0, "", "group", "export", "main/customers", "-", "--data", PathOf("b")));
        await AssertAnnIsIndexedAsync((await StartAsync("b")).Collections.Database("main", static schema => new Shop(schema), Patient));
    }

    private static async Task AssertAnnIsIndexedAsync(Shop shop)
    {
        Assert.Equal(("eu", 1), (await shop.ByEmail.GetAsync("ann"))?.Key);
        await Assert.ThrowsAsync<DuplicateKeyException>(async () => await shop.Customers.SetAsync(("eu", 9), new("ann")));
    }

    private static async Task<Shop> OpenAsync(Network node, CollectionOptions? options = null)
    {
        var shop = node.Collections.Database("main", static schema => new Shop(schema), options ?? Patient);
        await shop.Customers.SetAsync(("eu", 1), new("ann"));
        return shop;
    }

    private static async Task<string> RunOfflineAsync(int exitCode, string text, params string[] words)
    {
        var call = await ToolCall.RunAsync(words);
        Assert.True(call.ExitCode == exitCode && (call.Output + call.Errors).Contains(text, StringComparison.Ordinal), call.ToString());
        return call.Output;
    }

    private Task<string> RunAsync(int exitCode, string text, params string[] words) => RunOfflineAsync(exitCode, text, [.. words, .. ConnectArguments]);

    private string PathOf(string name) => Path.Combine(_root.FullName, name);

    private async Task<Network> StartAsync(string name, NetworkOptions? options = null)
    {
        _nodes.Add(await ProtocolNode.StartAsync("e2e-database", (options ?? new()) with
        {
            Name = name,
            Replicas = 1,
            DataDirectory = PathOf(name),
            BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],
            Peers = [.. _nodes.Select(static node => node.Local.Address.ToString())],
        }));
        return _nodes[^1];
    }

    private sealed record Customer(string Email);

    private class Warehouse(DatabaseSchema schema) : Database(schema)
    {
        public Table<string, int> Stock { get; } = schema.Table<string, int>("stock", new() { Format = DatumFormat.Postcard });
    }

    private sealed class Shop : Warehouse
    {
        public Shop(DatabaseSchema schema)
            : base(schema)
        {
            Customers = schema.Table<(string, int), Customer>("customers");
            ByEmail = schema.UniqueIndex(Customers, customer => customer.Email);
        }

        public Table<(string, int), Customer> Customers { get; }

        public UniqueIndex<string, (string, int), Customer> ByEmail { get; }
    }
}
