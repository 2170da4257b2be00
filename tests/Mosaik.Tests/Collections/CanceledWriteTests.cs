using System.Linq.Expressions;
using System.Reflection;
using System.Runtime.CompilerServices;
using Mosaik.Collections;
using Mosaik.Discovery;
using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Tests.Groups;

namespace Mosaik.Tests.Collections;

/// <summary>Every public method with a cancellation token counts as a write, unless this class lists it as something else.</summary>
public sealed class CanceledWriteTests : IDisposable
{
    private static readonly string[] ReadPrefixes = ["Get", "Wait", "Watch", "Online", "Query", "Contains", "CatchUp", "Read", "Receive", "Flush", "RestartReadScope"];

    // These types connect nodes or report on them. A transport stream or a link that gets a canceled token sends nothing, which their own tests check.
    private static readonly string[] TypesWithoutData = ["Network", "NetworkMonitor", "NetworkProtocols", "EndpointAddress", "QuicTransport", "Link`2"];
    private static readonly string[] DiscoveryConnections = ["DialAsync", "PingAsync", "SyncWithAsync"];

    private readonly GroupWorld _world = new();
    private readonly List<object> _samples = [1, 1L, "a", JobState.DeadLetter, new CallOptions(), new CancellationToken(canceled: true)];
    private int _callCount;

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_write_with_a_canceled_token_has_no_effect() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var (node, collections, options) = (nodes[0], nodes[0].Collections, new CollectionOptions { Safety = Safety.Majority(1) });
        var groupOptions = GroupOptions.Replicas(1) with { RepeatableCalls = true };
        var (cache, function) = (collections.Cache<string, int>("cache"), new FunctionDefinition<int, int>("function"));
        var database = collections.Database("database", static schema => new Shop(schema), options);
        var queue = node.Jobs.WorkQueue<int>("queue", new() { Safety = Safety.Majority(1) });
        var (consumer, listener) = (nodes[1].Streams.Consume<int>(), nodes[1].Streams.Broadcast<int>("broadcast"));
        await using var handler = node.Functions.Serve(function, (int request, CallContext _) => request + _callCount++);
        object[] handles =
        [
            collections.Map<int, int>("map", options), collections.Set<int>("set", options), collections.Vec<int>("vec", options),
            collections.Register<int>("register", options), collections.Once<int>("once", options), collections.PriorityQueue<int, int, int>("priorities", options: options),
            database.Rows, database.Pairs, database, cache, queue, node.Functions.Caller(function), node.Streams.Produce<int>(), node.Streams.Broadcast<int>("broadcast"),
            node.Groups.Join<int, int, int>(GroupKey.FromSecret("plain"), new Echo(), groupOptions), node.Groups.Join(GroupKey.FromSecret("replies"), new Echo(), groupOptions),
            node.Discovery,
        ];
        await _world.DiscoverAsync(nodes);
        await _world.DelayAsync(20);
        await cache.SetAsync("a", 2);
        await queue.EnqueueAsync(1, new() { Id = "a" });
        using (var stop = new CancellationTokenSource())
        {
            var worker = queue.ProcessAsync(static (_, _) => throw new InvalidOperationException("failed"), new() { MaxAttempts = 1 }, stop.Token);
            await _world.UntilAsync(() => queue.GetDeadLetters().Count == 1, 30, "the job is a dead letter");
            stop.Cancel();
            await worker;
        }

        // A transaction without a write would have no effect with any token.
        _samples.AddRange(
        [
            (Action<DatabaseTransaction>)(t => t.Set(database.Rows, 1, 1)), (Action<TableTransaction<int, int>>)(static t => t.Set(1, 1)),
            (Func<DatabaseTransaction, int>)(t => { t.Set(database.Rows, 1, 1); return 1; }), (Func<TableTransaction<int, int>, int>)(static t => { t.Set(1, 1); return 1; }),
            queue.GetDeadLetters()[0],
        ]);
        var stranger = await _world.StartAsync();
        _samples.AddRange([.. handles, (await queue.GetStatusAsync("a"))!, new Job<int>(1), stranger.Discovery.Me, stranger.Discovery.Me.Entry, stranger.Local.Id, (1, 1)]);
        var messages = listener.GetAsyncEnumerator();
        var message = messages.MoveNextAsync().AsTask();
        await _world.DelayAsync(5);

        List<string> failures = [];
        var writes = FindWrites();
        foreach (var write in writes)
        {
            var before = Describe();
            var outcome = await CallAsync(write, handles);
            await _world.DelayAsync(0.2);
            var isStopped = outcome is OperationCanceledException || (outcome is null && write.Name == "ProcessAsync"); // a worker ends normally
            if (!isStopped || Describe() != before)
                failures.Add($"{write.DeclaringType?.Name}.{write.Name}: {outcome?.Message ?? "succeeds"}, {before} -> {Describe()}");
        }

        Assert.True(failures.Count == 0, string.Join('\n', failures));
        Assert.InRange(writes.Count, 100, int.MaxValue);
        await listener.DisposeAsync();
        Assert.False(await message);
        await messages.DisposeAsync();

        string Describe() => string.Join(' ', node.Groups.Drivers.Select(static driver => driver.Status.Current.LogPosition.Index))
            + $" {cache.Count} {(cache.TryGetValue("a", out var value) ? value : 0)} {_callCount} {consumer.TryRead(out _)} {message.IsCompleted}"
            + $" {node.Discovery.Catalog.Get(stranger.Local.Id) is null}";
    });

    private static List<MethodInfo> FindWrites() =>
    [
        .. typeof(Network).Assembly.GetExportedTypes().Where(static type => !type.IsInterface && !TypesWithoutData.Contains(type.Name))
            .SelectMany(static type => type.GetMethods(BindingFlags.Public | BindingFlags.Instance | BindingFlags.Static | BindingFlags.DeclaredOnly))
            .Where(static method => method.ReturnType.Name is "Task" or "Task`1" or "ValueTask" or "ValueTask`1")
            .Where(static method => Array.Exists(method.GetParameters(), static parameter => parameter.ParameterType == typeof(CancellationToken)))
            .Where(static method => method.Name == "GetOrAddAsync" || !Array.Exists(ReadPrefixes, prefix => method.Name.StartsWith(prefix, StringComparison.Ordinal)))
            .Where(static method => method.DeclaringType != typeof(NetworkDiscovery) || !DiscoveryConnections.Contains(method.Name))
            .Where(static method => method.DeclaringType != typeof(NetworkStreams) || method.Name != "ProcessAsync") // It only receives.
            .OrderBy(static method => $"{method.DeclaringType} {method}", StringComparer.Ordinal),
    ];

    /// <summary>Calls a method on the first handle that has it, and returns its exception.</summary>
    private async Task<Exception?> CallAsync(MethodInfo write, object[] handles)
    {
        var (target, method) = write.IsStatic ? (null, write) : handles
            .Where(handle => write.Name != "RemoveStartingWithAsync" || handle is Table<(int, int), int>)
            .SelectMany(static handle => handle.GetType().GetMethods().Select(method => ((object?)handle, method)))
            .FirstOrDefault(candidate => candidate.method.HasSameMetadataDefinitionAs(write));
        Assert.True(method is not null, $"Add a handle for {write.DeclaringType}.{write.Name}, or list the method as one that does not write.");
        if (method.IsGenericMethodDefinition)
            method = method.MakeGenericMethod([.. method.GetGenericArguments().Select(static _ => typeof(int))]);
        return await Record.ExceptionAsync(async () =>
        {
            object?[] arguments = [.. method.GetParameters().Select(parameter => CreateArgument(method, parameter))];
            var result = method.Invoke(target, BindingFlags.DoNotWrapExceptions, binder: null, arguments, culture: null)!;
            await (result as Task ?? (Task)result.GetType().GetMethod("AsTask")!.Invoke(result, [])!).WaitAsync(TimeSpan.FromSeconds(30), _world.Time);
        });
    }

    private object? CreateArgument(MethodInfo method, ParameterInfo parameter) => parameter switch
    {
        { HasDefaultValue: true } when parameter.ParameterType != typeof(CancellationToken) => Type.Missing,
        { Name: "queueAddress" } => "other@1",
        { Name: "cron" } => "* * * * *",
        { Name: "key" } when method.Name == "GetOrAddAsync" && parameter.ParameterType == typeof(string) => "absent",
        _ => Create(parameter.ParameterType),
    };

    private object? Create(Type type)
    {
        if (_samples.Find(sample => sample is not string ? type.IsInstanceOfType(sample) && !type.IsInterface : type == typeof(string)) is { } known)
            return known;
        if (type.IsAssignableTo(typeof(Delegate)))
        {
            var invoke = type.GetMethod("Invoke")!;
            var parameters = invoke.GetParameters().Select(static each => Expression.Parameter(each.ParameterType));
            return Expression.Lambda(type, Expression.Default(invoke.ReturnType), parameters).Compile();
        }

        if (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(IEnumerable<>))
        {
            var items = Array.CreateInstance(type.GenericTypeArguments[0], 1);
            items.SetValue(Create(type.GenericTypeArguments[0]), 0);
            return items;
        }

        return Nullable.GetUnderlyingType(type) is not null ? null : RuntimeHelpers.GetUninitializedObject(type);
    }

    private sealed class Shop(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, int> Rows { get; } = schema.Table<int, int>("rows");

        public Table<(int, int), int> Pairs { get; } = schema.Table<(int, int), int>("pairs");
    }

    private sealed class Echo : IStateMachine<int, int, int, int>
    {
        public UniqueId Signature { get; } = UniqueId.From("echo");

        public int Apply(int command, in ApplyContext context) => command;

        public int Query(int query) => query;
    }
}
