using Microsoft.AspNetCore.Mvc.Testing;
using Mosaik.Testing;
using Xunit;

/// <summary>Runs three replicas in memory. The test writes through the first replica, and reads through the last, which lags.</summary>
public sealed class ShopTests
{
    [Fact]
    public async Task Orders_and_deliveries_take_effect_once()
    {
        // Each transaction function runs twice and each job is delivered twice, as they can in production.
        var cluster = new TestCluster(replicas: 3) { RepeatsWork = true };
        var token = TestContext.Current.CancellationToken;
        await using var service = new WebApplicationFactory<Program>();
        var clients = Enumerable.Range(0, 3)
            .Select(_ => service.WithWebHostBuilder(web => web.ConfigureServices(cluster.AddReplica)).CreateClient())
            .ToList();
        await cluster.WaitUntilIdleAsync(cancellationToken: token);

        (await clients[0].PutAsync("/stock/apple?count=3", null, token)).EnsureSuccessStatusCode();
        (await clients[0].PostAsync("/orders/apple", null, token)).EnsureSuccessStatusCode();
        Assert.Equal("2", await clients[2].GetStringAsync("/stock/apple", token));

        (await clients[0].PostAsync("/deliveries?count=50", null, token)).EnsureSuccessStatusCode();
        await cluster.WaitUntilIdleAsync(cancellationToken: token);
        Assert.Equal("50", await clients[2].GetStringAsync("/stock/apple", token));
    }
}
