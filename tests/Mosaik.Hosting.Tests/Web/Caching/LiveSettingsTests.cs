using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Microsoft.FeatureManagement;

namespace Mosaik.Hosting.Tests.Web.Caching;

/// <summary>Options and feature flags of three servers follow a map.</summary>
public sealed class LiveSettingsTests
{
    [Fact]
    public async Task A_change_reaches_all_servers_and_those_that_come_later()
    {
        await using var farm = await new Farm(static builder =>
        {
            builder.Configuration.AddInMemoryCollection([new("Checkout:Limit", "1")]).AddMosaik();
            builder.Services.Configure<Checkout>(builder.Configuration.GetSection("Checkout")).AddFeatureManagement();
        }).StartAsync();
        Assert.All(farm.All<IOptionsMonitor<Checkout>>(), static options => Assert.Equal(1, options.CurrentValue.Limit));
        Assert.False(await farm.Service<IFeatureManager>(2).IsEnabledAsync("Beta"));

        var map = farm.Service<Network>(0).Collections.Map<string, string>("settings");
        await map.When.Online();
        await map.SetManyAsync([new("checkout:limit", "5"), new("CHECKOUT:Limit", "5"), new("FeatureManagement:Beta", "true"), new("Mosaik:Mdns", "true")]);
        await LimitAsync(5);
        await BusyMachine.UntilAsync(() => farm.Service<IFeatureManager>(2).IsEnabledAsync("Beta"));
        Assert.Null(farm.Service<IConfiguration>(1)["Mosaik:Mdns"]);

        await farm.StopAsync(2);
        await farm.StartAsync(2);
        await LimitAsync(5);

        // An unparsable value does not stop later updates, including its correction.
        await map.SetManyAsync([new("checkout:limit", "many"), new("CHECKOUT:Limit", "many")]);
        await farm.Lines.UntilAsync("code that reads them threw an exception", count: 3);
        await map.ClearAsync();
        await BusyMachine.UntilAsync(() => farm.All<IConfiguration>().All(static settings => settings["Checkout:Limit"] == "1"));
        await LimitAsync(1);

        Task LimitAsync(int limit) => BusyMachine.UntilAsync(() => farm.All<IOptionsMonitor<Checkout>>().All(options =>
            Record.Exception(() => Assert.Equal(limit, options.CurrentValue.Limit)) is null));
    }

    private sealed class Checkout
    {
        public int Limit { get; set; }
    }
}
