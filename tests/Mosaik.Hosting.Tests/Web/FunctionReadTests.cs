using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Collections;
using Mosaik.Functions;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>Read-your-writes continues through the calls of functions. The calls are local, so that they overtake the replication.</summary>
public sealed class FunctionReadTests : IAsyncDisposable
{
    private static readonly FunctionDefinition<int, int> Read = new("read"), Write = new("write");
    private static readonly CallerOptions Patient = new() { Timeout = TimeSpan.FromMinutes(5) };

    private readonly List<WebApplication> _apps = [];

    public async ValueTask DisposeAsync() => await Task.WhenAll(_apps.Select(static app => app.DisposeAsync().AsTask()));

    [Fact]
    public async Task A_handler_sees_the_writes_before_its_call()
    {
        var functions = await StartAsync(3, static mosaik => mosaik.AddFunction(Read).AddHandler<Reader>());
        for (var count = 1; count <= 3; count++)
        {
            await Stock(0).SetAsync("apple", count);
            Assert.Equal(count, await functions.Caller(Read, Patient).CallAsync(0));
        }
    }

    [Fact]
    public async Task A_request_sees_the_writes_of_its_calls()
    {
        var functions = await StartAsync(3, static _ => { });
        functions.Serve(Write, async (count, call) =>
        {
            await Stock(0).SetAsync("apple", count, cancellationToken: call.CancellationToken);
            return count;
        });
        using var client = new HttpClient();
        for (var count = 1; count <= 3; count++)
            Assert.Equal($"{count}", await client.GetStringAsync(new Uri(_apps[2].Urls.Single())));
    }

    [Fact]
    public async Task A_leader_only_handler_catches_up_once()
    {
        var functions = await StartAsync(1, static mosaik => mosaik.UseReadYourWrites(false).AddGroup("leaders").AddFunction(Read).AddHandler<Reader>(leaderOf: "leaders"));
        var caller = functions.Caller(Read, Patient);
        await caller.When.Available();
        var barrier = Stock(0).SharedInstance.ReadBarrier;
        var rounds = barrier.RoundCount;
        for (var i = 0; i < 3; i++)
            await caller.CallAsync(0);
        Assert.Equal(rounds + 1, barrier.RoundCount);
    }

    [Fact]
    public async Task A_missing_handler_is_503_which_is_safe_to_repeat_unless_an_earlier_call_has_run()
    {
        var functions = await StartAsync(1, static _ => { });
        functions.Serve(Write, static (count, _) => count);
        using var client = new HttpClient();
        foreach (var writes in (bool[])[false, true])
        {
            using var response = await client.PostAsync(new Uri($"{_apps[0].Urls.Single()}/?writes={writes}"), null);
            Assert.Equal((HttpStatusCode.ServiceUnavailable, writes), (response.StatusCode, response.Headers.RetryAfter is null));
        }
    }

    private Table<string, int> Stock(int replica) => _apps[replica].Services.GetRequiredService<Table<string, int>>();

    private async Task<NetworkFunctions> StartAsync(int replicas, Action<MosaikBuilder> configureLast)
    {
        var cluster = new TestCluster(replicas, TimeSpan.FromMilliseconds(40));
        for (var i = 0; i < replicas; i++)
        {
            var builder = WebApplication.CreateEmptyBuilder(new() { EnvironmentName = "Testing" });
            builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
            var mosaik = builder.AddMosaikCluster("shop").AddTable<string, int>("stock");
            if (i == replicas - 1)
                configureLast(mosaik);
            cluster.AddReplica(builder.Services.AddRouting());
            _apps.Add(builder.Build());
            _apps[i].MapGet("/", static async (Table<string, int> stock, Network node) =>
            {
                await node.Functions.Caller(Write, Patient).CallAsync((stock.Find("apple")?.Value ?? 0) + 1);
                return stock.Find("apple")?.Value;
            });
            _apps[i].MapPost("/", static async (bool writes, Network node) =>
            {
                if (writes)
                    await node.Functions.Caller(Write, Patient).CallAsync(0);
                return await node.Functions.Caller(Read, new() { Timeout = TimeSpan.FromMilliseconds(1) }).CallAsync(0);
            });
            await _apps[i].StartAsync();
        }

        await cluster.WaitUntilIdleAsync();
        return _apps[^1].Services.GetRequiredService<Network>().Functions;
    }

    private sealed class Reader(Table<string, int> stock) : IFunctionHandler<int, int>
    {
        public Task<int> HandleAsync(int request, CallContext context) => Task.FromResult(stock.Find("apple")?.Value ?? 0);
    }
}
