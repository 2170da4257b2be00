using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.AspNetCore;
using Mosaik.AspNetCore.RateLimits.Protocol;
using Mosaik.AspNetCore.SignalR;
using Mosaik.Groups;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>A web server on loopback with a SignalR hub, and with endpoints that are limited to ten requests per user and hour.</summary>
internal sealed class ChatServer : IAsyncDisposable
{
    public const long MaxBytesPerClient = 2 * 1024 * 1024;

    private WebApplication _app = null!; // set by StartAsync

    public CapturedLog Log { get; } = new();

    public SwitchedSocket? Socket { get; private set; }

    public Uri Url => new(_app.Urls.Single());

    public string NodeAddress => Hosts.AddressOf(_app);

    public Primitives.PeerId NodeId => Services.GetRequiredService<Network>().Local.Id;

    public IServiceProvider Services => _app.Services;

    public IHubContext<ChatHub> Hub => Services.GetRequiredService<IHubContext<ChatHub>>();

    public MosaikHubLifetimeManager<ChatHub> Manager => (MosaikHubLifetimeManager<ChatHub>)Services.GetRequiredService<HubLifetimeManager<ChatHub>>();

    public Group<Take, Unit, int, Decision> Limits => Services.GetRequiredService<Group<Take, Unit, int, Decision>>();

    /// <param name="peer">The node address of another server, or empty for the first server.</param>
    /// <param name="canBeIsolated">Whether the server uses a <see cref="Socket"/> that can simulate a partition.</param>
    /// <param name="hasMessagePack">Whether the server also supports the MessagePack hub protocol.</param>
    /// <param name="keepsLeader">Whether the first server stays the leader of the rate limit group even if it stalls.</param>
    public static async Task<ChatServer> StartAsync(string peer, bool canBeIsolated = false, bool hasMessagePack = true, bool keepsLeader = false)
    {
        var server = new ChatServer();
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(static kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        builder.Configuration.AddInMemoryCollection([new("Mosaik:Listen", "127.0.0.1:0"), new("Mosaik:Peers", peer)]);
        builder.Services.AddRouting().AddSingleton<ILoggerProvider>(server.Log).AddSingleton<IUserIdProvider, UserOfQuery>();
        var signalR = builder.Services.AddSignalR().AddMosaik(static options => options.MaxBytesPerClient = MaxBytesPerClient);
        if (hasMessagePack)
            signalR.AddMessagePackProtocol();
        builder.Services.AddProtocolNode("chat", options => canBeIsolated ? options with { SocketFactory = at => server.Socket = new(at) } : options)
            .AddRateLimits(BusyMachine.Timeout, group => keepsLeader ? WithFixedLeader(group, isFirst: peer.Length == 0) : group);
        builder.Services.AddRateLimiter(static limits =>
        {
            limits.RejectionStatusCode = StatusCodes.Status429TooManyRequests;
            limits.AddPolicy("tokens", static context => MosaikRateLimitPartition.GetTokenBucketLimiter(
                context, context.Request.Query["user"].ToString(), static _ => new() { TokenLimit = 10, TokensPerPeriod = 1, ReplenishmentPeriod = TimeSpan.FromHours(1) },
                "tokens"));
            limits.AddPolicy("fixed", static context => MosaikRateLimitPartition.GetFixedWindowLimiter(
                context, context.Request.Query["user"].ToString(), static _ => new() { PermitLimit = 10, Window = TimeSpan.FromHours(1) },
                "fixed"));
            limits.AddPolicy("alike", static context => MosaikRateLimitPartition.GetFixedWindowLimiter(
                context, context.Request.Query["user"].ToString(), static _ => new() { PermitLimit = 10, Window = TimeSpan.FromHours(1) },
                "fixed"));
            limits.AddPolicy("named", static context => MosaikRateLimitPartition.GetFixedWindowLimiter(
                context, context.Request.Query["user"].ToString(), static _ => new() { PermitLimit = 10, Window = TimeSpan.FromHours(1) }, "named"));
            limits.AddPolicy("sliding", static context => MosaikRateLimitPartition.GetSlidingWindowLimiter(
                context, context.Request.Query["user"].ToString(), static _ => new() { PermitLimit = 10, Window = TimeSpan.FromHours(1), SegmentsPerWindow = 6 },
                "sliding"));
        });

        var app = server._app = builder.Build();
        app.UseRateLimiter();
        app.MapHub<ChatHub>("/chat", static options => options.AllowStatefulReconnects = true);
        foreach (var policy in (string[])["tokens", "fixed", "alike", "named", "sliding"])
            app.MapGet($"/{policy}", static context => context.Response.WriteAsync("ok")).RequireRateLimiting(policy);
        app.MapGet("/met", context => server.WaitForPeersAsync(int.Parse(context.Request.Query["others"].ToString(), provider: null)));
        app.MapGet("/leader", context => context.Response.WriteAsync($"{server.Limits.Leader}"));
        await app.StartAsync();
        return server;
    }

    /// <summary>Starts three connected servers. The last one can be isolated.</summary>
    public static async Task<ChatServer[]> StartThreeAsync(bool keepsLeader = false)
    {
        var first = await StartAsync("", keepsLeader: keepsLeader);
        await first.WaitForPeersAsync(0);
        ChatServer[] servers =
            [first, await StartAsync(first.NodeAddress, keepsLeader: keepsLeader), await StartAsync(first.NodeAddress, canBeIsolated: true, keepsLeader: keepsLeader)];
        await Task.WhenAll(servers.Select(static server => server.WaitForPeersAsync(2)));
        return servers;
    }

    /// <summary>
    /// Waits until <paramref name="others"/> other servers have joined the backplane and the rate limit group, and that group has a leader.
    /// </summary>
    public async Task WaitForPeersAsync(int others)
    {
        await Manager.Backplane.WaitForServersAsync(others).AsTask().WaitAsync(BusyMachine.Timeout);
        await Limits.Bonds.WhenAny(bonds => bonds.Count == others).WaitAsync(BusyMachine.Timeout);
        await Limits.When.Online().WaitAsync(BusyMachine.Timeout);
    }

    public async ValueTask DisposeAsync()
    {
        await _app.StopAsync();
        await _app.DisposeAsync();
    }

    private static GroupOptions WithFixedLeader(GroupOptions group, bool isFirst)
    {
        var consensus = new ConsensusOptions { MaxMissedHeartbeats = 1000, ForwardTimeout = BusyMachine.Timeout };
        consensus = isFirst ? consensus : consensus with { ElectionTimeout = BusyMachine.Timeout };
        return group with { Consensus = consensus, VoterReplacementDelay = BusyMachine.Timeout };
    }

    private sealed class UserOfQuery : IUserIdProvider
    {
        public string? GetUserId(HubConnectionContext connection) => connection.GetHttpContext()?.Request.Query["user"];
    }
}

internal sealed class ChatHub : Hub
{
    public string Id() => Context.ConnectionId;

    public Task Say(string text) => Clients.All.SendAsync("said", text);
}
