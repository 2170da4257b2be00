using System.Security.Claims;
using Medallion.Threading;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Mvc;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Caching.Hybrid;
using Mosaik.Collections;
using Mosaik.DistributedLock;
using ZiggyCreatures.Caching.Fusion;

namespace Mosaik.Web.Replica;

/// <summary>The test endpoints of each integration. All use GET and return text.</summary>
internal static class Endpoints
{
    public static void MapTestEndpoints(this WebApplication app)
    {
        app.MapHub<ChatHub>("/chat");
        app.MapGet("/name", static (IConfiguration settings) => settings["Name"]);
        app.MapGet("/called", static (IHttpClientFactory clients) => clients.CreateClient("shop").GetStringAsync("/name"));
        app.MapGet("/limited/{user}", static () => "passed").RequireRateLimiting("ten");
        app.MapGet("/setting", static (IConfiguration settings) => settings["Color"] ?? "");
        app.MapGet("/setting/{color}", static async (string color, Map<string, string> settings) => await settings.SetAsync("Color", color));
        app.MapGet("/grain", static (IGrainFactory grains) => grains.GetGrain<IHomeGrain>(0).WhereAsync());
        app.MapGet("/alarm", static () => AlarmGrain.Announced);
        app.MapGet("/alarm/{text}", static (string text, IGrainFactory grains) => grains.GetGrain<IAlarmGrain>(0).SetAsync(text));
        app.MapGet("/silos", static (IClusterMembershipService cluster) => cluster.CurrentSnapshot.Members.Values.Count(static m => m.Status != SiloStatus.Dead));
        MapSessions(app);
        MapCaches(app);
        MapLock(app);
    }

    private static void MapSessions(WebApplication app)
    {
        app.MapGet("/others", static async (Network node) =>
        {
            await using var sessions = node.Collections.Cache<string, byte[]>("distributed");
            return sessions.Members.Count;
        });
        app.MapGet("/visit/as/{name}", static (string name, HttpContext context) =>
            context.SignInAsync(new ClaimsPrincipal(new ClaimsIdentity([new Claim(ClaimTypes.Name, name)], "test"))));
        app.MapGet("/visit", static async (HttpContext context) =>
        {
            await context.Session.LoadAsync();
            var visits = (context.Session.GetInt32("visits") ?? 0) + 1;
            context.Session.SetInt32("visits", visits);
            await context.Session.CommitAsync();
            return $"{context.User.Identity?.Name} {visits}";
        });
    }

    /// <summary>The <c>Source</c> header stands in for the database. The response is the cached value, or that header on a miss.</summary>
    private static void MapCaches(WebApplication app)
    {
        app.MapGet("/hybrid/{key}", static (string key, [FromHeader] string source, HybridCache cache) =>
            cache.GetOrCreateAsync(key, _ => ValueTask.FromResult(source)));
        app.MapGet("/hybrid/{key}/remove", static (string key, HybridCache cache) => cache.RemoveAsync(key));
        app.MapGet("/output/{key}", static ([FromHeader] string source) => source).CacheOutput(static policy => policy.Tag("all"));
        app.MapGet("/output/{key}/remove", static (IOutputCacheStore store) => store.EvictByTagAsync("all", default));
        app.MapGet("/fusion/{key}", static (string key, [FromHeader] string source, IFusionCache cache) => cache.GetOrSetAsync(key, source));
        app.MapGet("/fusion/{key}/remove", static (string key, IFusionCache cache) => cache.RemoveAsync(key, static o => o.SkipBackplaneNotifications = false));
    }

    /// <summary>Maps one lock. The response is its fencing token, or empty if it was not acquired.</summary>
    private static void MapLock(WebApplication app)
    {
        MosaikLockHandle? held = null;
        app.MapGet("/lock/{seconds}", async (double seconds, IDistributedLockProvider locks) =>
        {
            held = (MosaikLockHandle?)await locks.TryAcquireLockAsync("job", TimeSpan.FromSeconds(seconds));
            return $"{held?.FencingToken}";
        });
        app.MapGet("/unlock", () => held!.DisposeAsync()); // tests call this only on the holder
    }
}

internal sealed class ChatHub : Hub
{
    public string Id() => Context.ConnectionId;

    public Task Say(string text) => Clients.All.SendAsync("said", text);
}

internal interface IHomeGrain : IGrainWithIntegerKey
{
    /// <summary>The name of the replica on which it lives.</summary>
    Task<string?> WhereAsync();
}

internal sealed class HomeGrain(IConfiguration settings) : Grain, IHomeGrain
{
    public Task<string?> WhereAsync() => Task.FromResult(settings["Name"]);
}
