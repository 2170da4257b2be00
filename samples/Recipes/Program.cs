// Runs each named recipe on three replicas, crashes the replicas in turn, and checks the result. Without a name, it runs all recipes.
//
//   dotnet run --project samples/Recipes -- counter saga
using Mosaik.Testing;
using Recipes;

OrderedDictionary<string, Func<Task>> recipes = new(StringComparer.Ordinal)
{
    ["counter"] = Simulate(CounterDemo.RunAsync),
    ["idempotency"] = IdempotencyDemo.RunAsync, // a web host needs real sockets and real time
    ["uniqueness"] = Simulate(UniquenessDemo.RunAsync),
    ["paging"] = Simulate(PagingDemo.RunAsync),
    ["presence"] = Simulate(PresenceDemo.RunAsync),
    ["saga"] = Simulate(SagaDemo.RunAsync),
    ["schema"] = Simulate(SchemaDemo.RunAsync),
    ["pipeline"] = Simulate(PipelineDemo.RunAsync),
    ["latest"] = Simulate(LatestDemo.RunAsync),
    ["auction"] = Simulate(AuctionDemo.RunAsync),
};

if (args.FirstOrDefault(name => !recipes.ContainsKey(name)) is { } unknown)
{
    Console.Error.WriteLine($"There is no recipe '{unknown}'. Choose from: {string.Join(", ", recipes.Keys)}.");
    return 2;
}

foreach (var (name, run) in recipes.Where(recipe => args.Length == 0 || args.Contains(recipe.Key, StringComparer.Ordinal)))
{
    Console.WriteLine(name);
    await run();
}

return 0;

// The variable SEED selects other node ids and election timings.
static Func<Task> Simulate(Func<SimulatedWorld, Task> demo) => () =>
{
    using var world = new SimulatedWorld(ulong.Parse(Environment.GetEnvironmentVariable("SEED") ?? "1", provider: null));
    world.Run(() => demo(world));
    return Task.CompletedTask;
};
