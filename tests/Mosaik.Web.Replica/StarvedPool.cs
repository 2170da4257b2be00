using System.Net;
using Medallion.Threading;
using Microsoft.Extensions.Caching.Distributed;
using Mosaik.Collections;
using Mosaik.DistributedLock;
using Mosaik.Hosting.Tests.Web;
using Mosaik.Tests;

namespace Mosaik.Web.Replica;

/// <summary>Three nodes on UDP in a process whose thread pool is blocked and cannot grow. Each step prints a line, or throws.</summary>
internal static class StarvedPool
{
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(10);

    public static void Run()
    {
        List<Server> servers = [new("")];
        servers.AddRange([new(servers[0].Address), new(servers[0].Address)]);
        Until(() => servers.All(static s => s.Locks.When.Online().IsMet && s.Stock.When.Online().IsMet && s.Sessions.Members.Count == 2));
        var blocked = BlockPool();

        var leader = servers.First(static s => s.Locks.When.IsLeader().IsMet);
        var (holder, other) = (servers.First(s => s != leader), servers.Last(s => s != leader));
        var handle = holder.Locks.AcquireLock("job");
        var callbackThread = new TaskCompletionSource<bool>();
        var cutOff = leader.Locks.AcquireLock("cut off");
        cutOff.HandleLostToken.Register(() => callbackThread.SetResult(Thread.CurrentThread.IsThreadPoolThread));
        var continuationThread = AwaitUpdateAsync(other.Stock);
        _ = holder.Stock.SetAsync("apples", 3).AsTask();
        Until(() => other.Stock.ContainsKey("apples"));
        Console.WriteLine("replicated");

        holder.Cache.Set("session", [7]);
        Console.WriteLine($"cache: {other.Cache.Get("session")?[0]}, {other.Cache.Get("missing") is null}");

        leader.Cut();
        Until(() => holder.Locks.When.IsLeader().IsMet || other.Locks.When.IsLeader().IsMet);
        Console.WriteLine("elected");

        // This takes a whole lease, during which the holder must renew its own.
        other.Locks.AcquireLock("cut off").Dispose();
        Until(() => cutOff.HandleLostToken.IsCancellationRequested);
        Console.WriteLine($"kept: {!handle.HandleLostToken.IsCancellationRequested}, {other.Locks.TryAcquireLock("job") is null}");
        Until(() => holder.Log.HasWarned);
        Console.WriteLine("warned");
        Console.WriteLine($"application ran: {continuationThread.IsCompleted}, {callbackThread.Task.IsCompleted}");

        blocked.Set();
        Console.WriteLine($"on the pool: {continuationThread.GetAwaiter().GetResult()}, {callbackThread.Task.GetAwaiter().GetResult()}");
        GC.KeepAlive(handle);
    }

    private static async Task<bool> AwaitUpdateAsync(Map<string, int> stock)
    {
        await stock.When.Updated();
        return Thread.CurrentThread.IsThreadPoolThread;
    }

    private static ManualResetEventSlim BlockPool()
    {
        var release = new ManualResetEventSlim();
        ThreadPool.GetMinThreads(out var threads, out var ports);
        if (!ThreadPool.SetMaxThreads(threads, ports))
            throw new InvalidOperationException("The size of the thread pool could not be limited.");
        using var started = new CountdownEvent(threads);
        for (var i = 0; i < threads; i++)
        {
            ThreadPool.QueueUserWorkItem(_ =>
            {
                started.Signal();
                release.Wait();
            });
        }

        started.Wait();
        return release;
    }

    private static void Until(Func<bool> condition)
    {
        if (!SpinWait.SpinUntil(condition, BusyMachine.Timeout))
            throw new TimeoutException();
    }

    private sealed class StarvationLog : ILoggerProvider, ILogger
    {
        private volatile bool _hasWarned;

        public bool HasWarned => _hasWarned;

        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (eventId.Id == 1020)
                _hasWarned = true;
        }

        public void Dispose()
        {
        }
    }

    private sealed class Server
    {
        private readonly IServiceProvider _services;
        private Action? _cut;

        public Server(string peer)
        {
            var builder = Host.CreateEmptyApplicationBuilder(new() { Args = ["Mosaik:Replicas=3", "Mosaik:Listen=127.0.0.1:0", $"Mosaik:Peers={peer}"] });
            builder.Services.AddMosaik("starved", o => OpenNode.Configure(o) with { SocketFactory = Bind }).AddMap<string, int>("stock");
            builder.Services.AddMosaikLocks(static o => o.Lease = Lease).AddMosaikCache(static o => o with { ResponseTimeout = BusyMachine.Timeout });
            builder.Logging.AddProvider(Log);
            var host = builder.Build();
            host.Start();
            _services = host.Services;
            Sessions = Node.Collections.Cache<string, byte[]>("distributed");
        }

        public StarvationLog Log { get; } = new();

        public string Address => $"{Node.Local.Id}@{Node.Local.Address.EndPoints.First()}";

        public MosaikLockProvider Locks => _services.GetRequiredService<MosaikLockProvider>();

        public Map<string, int> Stock => _services.GetRequiredService<Map<string, int>>();

        public IDistributedCache Cache => _services.GetRequiredService<IDistributedCache>();

        public Cache<string, byte[]> Sessions { get; }

        private Network Node => _services.GetRequiredService<Network>();

        public void Cut() => _cut!(); // the node has bound its socket

        private SwitchedSocket Bind(IPEndPoint at)
        {
            var socket = new SwitchedSocket(at);
            _cut = () => socket.IsCut = true;
            return socket;
        }
    }
}
