using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Diagnostics;

namespace Mosaik.Hosting.Tests;

/// <summary>A host recognizes a release that drops a written name and adds an empty one.</summary>
public sealed class RegisteredNamesTests : ClusterHosts
{
    // A sample of the stored format, which later releases must still read.
    private const string StoredTable = "name stock\n", StoredDatabase = "name main\ntable main stock\n";

    private string NamesPath => Path.Combine(Root.FullName, "data", "names");

    // Release 0.3 could start a renamed table empty, and recorded the two names.
    [Theory, InlineData(false), InlineData(true)]
    public async Task An_earlier_rename_stays_a_notice_until_the_earlier_name_is_registered_again(bool isInDatabase)
    {
        await RunAsync(isInDatabase, ["stock"], WriteAsync);
        Assert.Equal(isInDatabase ? StoredDatabase : StoredTable, await File.ReadAllTextAsync(NamesPath));
        await RunAsync(isInDatabase, ["inventory", "stock"], WriteAsync);
        await RunAsync(isInDatabase, ["inventory"], WriteAsync);
        await File.WriteAllTextAsync(Path.Combine(Root.FullName, "data", "replaced-names"), isInDatabase ? "table main inventory stock\n" : "name inventory stock\n");
        for (var start = 0; start < 2; start++)
        {
            await RunAsync(isInDatabase, ["inventory"], static async (host, table) =>
            {
                Assert.Equal(3, (await table.GetAsync("apple"))?.Value);
                Assert.Equal(FindingLevel.Notice, Assert.Single(FindUnopenedData(host)).Level);
            });
        }

        await RunAsync(isInDatabase, ["inventory", "stock"], AssertIntactAsync);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_rename_is_refused_also_after_a_restart(bool isInDatabase)
    {
        await RunAsync(isInDatabase, ["stock"], WriteAsync);
        for (var start = 0; start < 2; start++)
        {
            using var host = await StartAsync(isInDatabase, ["inventory"]);
            await UntilAsync(() => $"{Get<Network>(host).CheckReadiness()}".Contains("this release", StringComparison.Ordinal));
            Assert.False(Get<Network>(host).CheckReadiness().IsReady);
            await host.StopAsync();
        }

        await RunAsync(isInDatabase, ["stock"], AssertIntactAsync);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Only_a_release_that_both_drops_a_written_name_and_adds_a_name_is_suspected(bool isInDatabase)
    {
        await RunAsync(isInDatabase, ["stock", "unwritten"], WriteAsync);
        foreach (var names in (string[][])[["stock", "unwritten"], ["stock", "prices"], ["prices"], ["prices", "orders"]])
        {
            await RunAsync(isInDatabase, names, static (host, _) =>
            {
                Assert.Empty(FindUnopenedData(host));
                return Task.CompletedTask;
            });
        }
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_migration_or_an_allowed_empty_start_is_accepted(bool migrates)
    {
        await RunAsync(isInDatabase: false, ["stock"], WriteAsync);
        var migration = migrates ? TableMigration.From<string, int, KeyValuePair<string, int>>("stock", static row => [new(row.Key, row.Value)]) : null;
        using var host = await StartAsync(
            builder => builder.AddTable<string, int>("inventory", options => options with { Migration = migration, AllowEmptyStart = !migrates }));
        await UntilAsync(() => File.ReadAllText(NamesPath) == "name inventory\n" && Get<Table<string, int>>(host).When.Online().IsMet);
        Assert.Equal(migrates ? 1 : 0, Get<Table<string, int>>(host).Count);
        Assert.Empty(FindUnopenedData(host));
        await host.StopAsync();
    }

    private static async Task WriteAsync(IHost host, Table<string, int> table) => await table.SetAsync("apple", 3);

    private static async Task AssertIntactAsync(IHost host, Table<string, int> table)
    {
        Assert.Equal(3, (await table.GetAsync("apple"))?.Value);
        Assert.Empty(FindUnopenedData(host));
    }

    private static IEnumerable<Finding> FindUnopenedData(IHost host) =>
        Get<Network>(host).Local.Findings.GetFindings().Where(static finding => finding.Code == "unopened-data");

    private static async Task UntilAsync(Func<bool> isMet)
    {
        using var timeout = new CancellationTokenSource(BusyMachine.Timeout);
        while (!isMet())
            await Task.Delay(20, timeout.Token);
    }

    // Runs a release until it has stored its names, and passes its first table to the action.
    private async Task RunAsync(bool isInDatabase, string[] names, Func<IHost, Table<string, int>, Task> act)
    {
        using var host = await StartAsync(isInDatabase, names);
        var lines = isInDatabase ? names.Select(static name => $"table main {name}").Append("name main") : names.Select(static name => $"name {name}");
        await UntilAsync(() => File.Exists(NamesPath) && File.ReadAllLines(NamesPath).ToHashSet(StringComparer.Ordinal).SetEquals(lines)
            && Get<Network>(host).CheckReadiness().IsReady);
        var table = isInDatabase ? Get<Shop>(host).Tables[0] : host.Services.GetRequiredKeyedService<Table<string, int>>(names[0]);
        await table.When.Online().WaitAsync(BusyMachine.Timeout);
        await act(host, table);
        await host.StopAsync();
    }

    private Task<IHost> StartAsync(bool isInDatabase, string[] names) => StartAsync(builder =>
    {
        builder.Services.AddSingleton(names);
        if (isInDatabase)
            builder.AddDatabase<Shop>("main");
        else
            Array.ForEach(names, name => builder.AddTable<string, int>(name));
    });

    private Task<IHost> StartAsync(Action<MosaikBuilder> add) => StartAsync(
        "Production", builder => add(AddShop(builder)),
        "Key=a key that only tests have", "Listen=127.0.0.1:0", "PortMapping=false", "Replicas=1", "DataDirectory=data", "Allow=TemporaryDirectory");

    public sealed class Shop(DatabaseSchema schema, string[] names) : Database(schema)
    {
        public IReadOnlyList<Table<string, int>> Tables { get; } = Array.ConvertAll(names, name => schema.Table<string, int>(name));
    }
}
