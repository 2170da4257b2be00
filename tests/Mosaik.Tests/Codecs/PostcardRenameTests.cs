using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Codecs;

/// <summary>Postcard stores no names, so only a declaration tells a renamed member from another member at its position.</summary>
public sealed class PostcardRenameTests : IDisposable
{
    private readonly StoredWorld _stored = new();

    public void Dispose() => _stored.Dispose();

    [Theory, InlineData("map"), InlineData("table"), InlineData("new disk")]
    public void A_declared_rename_rolls_forward_and_back_and_any_other_name_is_refused(string place) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        foreach (var host in hosts)
            await RestartAsync<WithEmail>(host);
        await (await RestartAsync<WithEmail>(hosts[2])).Set(new("Ann", "ann@example.org"));

        await AssertRefusedAsync<WithPhone>("[FormerName(\"Email\")]");
        await AssertReadsAsync(new Renamed("Ann", "ann@example.org"));
        await AssertReadsAsync(new RenamedAgain { Name = "Ann", Address = "ann@example.org" });
        await AssertRefusedAsync<WithPhone>("Phone has the position of");
        await AssertReadsAsync(new WithEmail("Ann", "ann@example.org"));

        async Task AssertReadsAsync<T>(T expected)
            where T : notnull
        {
            var (get, set) = await RestartAsync<T>(hosts[2]);
            Assert.Equal(expected, get());
            await set(expected);
        }

        async Task AssertRefusedAsync<T>(string reason)
            where T : notnull
        {
            await RestartAsync<T>(hosts[2]);
            Assert.False(hosts[2].Node.CheckReadiness().IsReady);
            Assert.Contains(reason, $"{hosts[2].Node.CheckReadiness()}", StringComparison.Ordinal);
        }

        async Task<(Func<T?> Get, Func<T, Task> Set)> RestartAsync<T>(StoredWorld.Host host)
            where T : notnull
        {
            await _stored.StopAsync(host);
            (host.Replicas, host.Disk) = (3, place == "new disk" ? _stored.NewDisk() : host.Disk);
            await _stored.StartAsync(host);
            await _stored.DiscoverAllAsync();
            if (place == "table")
            {
                var table = host.Node.Collections.Database("main", static schema => new Shop<T>(schema)).Customers;
                await _stored.World.DelayAsync(20);
                return (() => table.Single().Value, row => table.SetAsync(1, row).AsTask());
            }

            var map = host.Node.Collections.Map<int, T>("customers", new() { Format = DatumFormat.Postcard });
            await _stored.World.DelayAsync(20);
            return (() => map[1], row => map.SetAsync(1, row).AsTask());
        }
    });

    [WireName("Customer")]
    private sealed record WithEmail(string Name, string? Email);

    [WireName("Customer")]
    private sealed record WithPhone(string Name, string? Phone);

    [WireName("Customer")]
    private sealed record Renamed(string Name, [FormerName("Email")] string? Mail);

    [WireName("Customer")]
    private sealed record RenamedAgain
    {
        public required string Name { get; init; }

        [FormerName("Email")]
        public string? Address { get; init; }
    }

    private sealed class Shop<T>(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, T> Customers { get; } = schema.Table<int, T>("customers", new() { Format = DatumFormat.Postcard });
    }
}
