using System.Globalization;
using Mosaik.Simulation;
using Mosaik.Simulation.Costs;
using Mosaik.Simulation.Mutants;
using Mosaik.Simulation.Raft;

return Cli.Run(args);

/// <summary>The command line.</summary>
internal static class Cli
{
    private const int UsageExitCode = 3;

    private const string Usage = """
        worlds                                                  lists the worlds
        run <world>|all --seeds <n> [--from <seed>] [--threads <t>]
                                                                runs n seeds
        <world> --seeds <n> [--from <seed>] [--threads <t>]     the same
        discovery [--nodes <n>] --seeds <n> [--from <seed>] [--threads <t>]
                                                                the same for the world discovery/<n>, with figures per seed
        raft [--nodes <n> --safety available|majority:<n> [--faults none|churn|restarts|all]] --seeds <n> [--from <seed>] [--threads <t>]
                                                                the same for the world raft/<n>/<safety>/<faults>
        replay <world> <seed> [--plan <p>] [--until <step>] [--log]
                                                                runs one seed again
        determinism <world> [--seeds <n>] [--from <seed>]       runs each seed here and in another process
        traces <world|all> <from> <n>                           prints what that one compares
        mutants plant <tree> <list> <catalogues>                plants bugs into a copy of the source (eng/mutation/run)
        mutants run <list> <known> [--seeds <n>] [--from <seed>] [--threads <t>] [--worlds <w,w>] [--record]
                                                                in a planted build: seeds under each bug, until one shows it, first the
                                                                known one; --record writes down which did
        counts <file> [--record <reason>]                       compares the work per operation with the recorded counts (eng/counts)
        soak                                                    checks that memory levels off in a simulated day (eng/soak)
        departures                                              checks what a node keeps of clients that have left or crashed (eng/soak departures)
        fleet [--instances <n>] [--seed <seed>]                 measures the costs of a service, updates it and fails a zone (eng/fleet)
        Exit codes: 0 no violation, 1 violation, 2 nondeterminism, 3 usage. Seeds are decimal or 0x hexadecimal.
        """;

    public static int Run(string[] args)
    {
        try
        {
            return args switch
            {
                ["worlds"] => ListWorlds(),
                ["counts", var file] => OperationCounts.Run(file, reason: null),
                ["counts", var file, "--record", var reason] when !string.IsNullOrWhiteSpace(reason) => OperationCounts.Run(file, reason.ReplaceLineEndings(" ")),
                ["soak"] => Soak.Run(),
                ["departures"] => DepartedClients.Run(),
                ["fleet", .. var rest] => RunFleet(ParseOptions(rest, "--instances", "--seed")),
                ["run", "all", .. var rest] => RunSeeds(null, rest),
                ["run", var name, .. var rest] when Worlds.Find(name) is { } world => RunSeeds(world, rest),
                ["discovery", .. var rest] => RunDiscovery(rest),
                ["raft", .. var rest] => RunRaft(rest),
                ["replay", var name, var seed, .. var rest] when Worlds.Find(name) is { } world =>
                    Replay(world, ParseSeed(seed), rest),
                ["traces", "all", var from, var count] => Worlds.All.Max(world => Runner.PrintTraces(world, ParseSeed(from), ParseCount(count))),
                ["traces", var name, var from, var count] when Worlds.Find(name) is { } world =>
                    Runner.PrintTraces(world, ParseSeed(from), ParseCount(count)),
                ["mutants", "plant", var tree, var list, var catalogues] => MutantInjector.Inject(tree, list, catalogues),
                ["mutants", "run", var list, var known, .. var rest] => RunMutants(list, known, rest),
                ["determinism", var name, .. var rest] when Worlds.Find(name) is { } world => Determinism(world, rest),
                [var name, .. var rest] when Worlds.Find(name) is { } world => RunSeeds(world, rest),
                _ => Fail("unknown command or world"),
            };
        }
        catch (FormatException e)
        {
            return Fail(e.Message);
        }
    }

    private static int ListWorlds()
    {
        foreach (var world in Worlds.All)
            Console.WriteLine($"{world.Name,-20} plan {world.Plan}  {world.Summary}");
        return 0;
    }

    private static int RunSeeds(IWorld? world, string[] rest, bool showsEach = false)
    {
        var options = ParseOptions(rest, "--seeds", "--from", "--threads");
        if (!options.TryGetValue("--seeds", out var seeds))
            return Fail("--seeds is missing");
        var from = ParseSeed(options.GetValueOrDefault("--from", "0"));
        var threads = ParseCount(options.GetValueOrDefault("--threads", "1"));
        return world is null
            ? Runner.RunAll(from, ParseCount(seeds), threads)
            : Runner.Run(world, from, ParseCount(seeds), threads, showsEach);
    }

    private static int RunFleet(Dictionary<string, string> options) =>
        FleetCheck.Run(ParseCount(options.GetValueOrDefault("--instances", "100")), ParseSeed(options.GetValueOrDefault("--seed", "1")));

    private static int RunDiscovery(string[] rest)
    {
        var options = ParseOptions(rest, "--nodes", "--seeds", "--from", "--threads");
        if (!options.Remove("--nodes", out var nodes))
            return RunSeeds(Worlds.Find("discovery"), rest, showsEach: true);
        return Worlds.Find("discovery/" + nodes) is { } world
            ? RunSeeds(world, [.. options.SelectMany(static o => (string[])[o.Key, o.Value])], showsEach: true)
            : Fail("--nodes takes 3 to 10000");
    }

    private static int RunRaft(string[] rest)
    {
        var options = ParseOptions(
            rest, "--nodes", "--safety", "--faults", "--seeds", "--from", "--threads");
        var hasNodes = options.Remove("--nodes", out var nodes);
        var hasSafety = options.Remove("--safety", out var safety);
        var faults = options.Remove("--faults", out var wrong) ? wrong : "all";
        string[] others = [.. options.SelectMany(static o => (string[])[o.Key, o.Value])];
        if (!hasNodes && !hasSafety && wrong is null)
            return RunSeeds(RaftWorldKind.Any, others);
        return RaftWorldKind.Find(nodes ?? "5", safety ?? "available", faults) is { } world
            ? RunSeeds(world, others)
            : Fail("--nodes takes 1 to 15; --safety available or majority:n with n of them at most; --faults none, churn, restarts or all");
    }

    private static int Replay(IWorld world, ulong seed, string[] rest)
    {
        var log = rest.Contains("--log");
        var options = ParseOptions([.. rest.Where(arg => arg != "--log")], "--plan", "--until");
        if (options.TryGetValue("--plan", out var plan) && ParseCount(plan) != world.Plan)
            return Fail($"the plan of this build is {world.Plan}: the seed means another run here");
        long? until = options.TryGetValue("--until", out var step) ? ParseCount(step) : null;
        return Runner.Replay(world, seed, new RunOptions(until, log ? Console.Out : null));
    }

    private static int Determinism(IWorld world, string[] rest)
    {
        var options = ParseOptions(rest, "--seeds", "--from");
        return Runner.CheckDeterminism(world, ParseSeed(options.GetValueOrDefault("--from", "0")),
            ParseCount(options.GetValueOrDefault("--seeds", "5")));
    }

    private static int RunMutants(string list, string known, string[] rest)
    {
        const string MostSeeds = "2000";
        var records = rest.Contains("--record");
        var options = ParseOptions([.. rest.Where(static arg => arg != "--record")], "--seeds", "--from", "--threads", "--worlds");
        Mutation[] mutations = [.. File.ReadLines(list).Select(Mutation.Parse)];
        if (options.TryGetValue("--worlds", out var worlds))
            mutations = [.. mutations.Select(m => m with { Worlds = worlds.Split(',') })];
        return MutantRunner.Run(mutations, known, records, ParseCount(options.GetValueOrDefault("--seeds", MostSeeds)),
            ParseSeed(options.GetValueOrDefault("--from", "0")), ParseCount(options.GetValueOrDefault("--threads", "1")));
    }

    private static Dictionary<string, string> ParseOptions(string[] args, params string[] known)
    {
        var options = new Dictionary<string, string>(StringComparer.Ordinal);
        for (var i = 0; i < args.Length; i += 2)
        {
            if (!known.Contains(args[i]) || i + 1 == args.Length)
                throw new FormatException("unknown option or missing value: " + args[i]);
            options[args[i]] = args[i + 1];
        }
        return options;
    }

    private static ulong ParseSeed(string text) => text.StartsWith("0x", StringComparison.Ordinal)
        ? ulong.Parse(text.AsSpan(2), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)
        : ulong.Parse(text, NumberStyles.None, CultureInfo.InvariantCulture);

    private static int ParseCount(string text) => int.Parse(text, NumberStyles.None, CultureInfo.InvariantCulture);

    private static int Fail(string message)
    {
        Console.Error.WriteLine(message);
        Console.Error.WriteLine(Usage);
        return UsageExitCode;
    }
}
