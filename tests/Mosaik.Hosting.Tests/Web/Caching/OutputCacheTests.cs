using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.Hosting.Tests.Web.Caching;

/// <summary>Cached responses of three servers, over HTTP.</summary>
public sealed class OutputCacheTests
{
    private Func<Task> _afterReading = static () => Task.CompletedTask;
    private int _price = 1;

    [Fact, Slow]
    public async Task A_tag_is_evicted_on_all_servers_also_from_a_response_that_is_being_made()
    {
        await using var farm = await Shop().StartAsync();
        var stores = farm.All<IOutputCacheStore>();
        for (var replica = 0; replica < 3; replica++)
            Assert.Equal(("1", "1"), (await farm.GetAsync(replica, "/price"), await farm.GetAsync(replica, "/other")));
        _price = 2;
        Assert.Equal("1", await farm.GetAsync(1, "/price"));

        await stores[0].EvictByTagAsync("price", default);
        for (var replica = 0; replica < 3; replica++)
        {
            await BusyMachine.UntilAsync(async () => await farm.GetAsync(replica, "/price") == "2");
            Assert.Equal("1", await farm.GetAsync(replica, "/other"));
        }

        await stores[0].EvictByTagAsync("cut \uD83D", default);
        _afterReading = async () =>
        {
            (_price, _afterReading) = (3, static () => Task.CompletedTask);
            await stores[0].EvictByTagAsync("price", default);
            await BusyMachine.UntilAsync(async () => await farm.GetAsync(1, "/price") == "3");
        };
        Assert.Equal("2", await farm.GetAsync(1, "/price?slow"));
        Assert.Equal("3", await farm.GetAsync(1, "/price?slow"));

        await farm.StopAsync(0, isKilled: true);
        await BusyMachine.UntilAsync(async () => await farm.GetAsync(1, "/other") == "3");

        await farm.Service<Network>(2).DisposeAsync();
        await Assert.ThrowsAsync<Networking.NetworkClosedException>(() => stores[2].EvictByTagAsync("price", default).AsTask());
    }

    private Farm Shop() => new(
        static builder => builder.Services.AddMosaikOutputCache(static o => o.DefaultExpirationTimeSpan = TimeSpan.FromHours(1)),
        app =>
        {
            app.UseOutputCache();
            app.MapGet("/other", () => $"{_price}").CacheOutput();
            app.MapGet("/price", async () =>
            {
                var price = _price;
                await _afterReading();
                return $"{price}";
            }).CacheOutput(static policy => policy.Tag("price"));
        });
}
