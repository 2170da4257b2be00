using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>What an application observes when it opens a definition beside related data, for each place that can hold the data.</summary>
public sealed class NewNameTests
{
    [Theory]
    [InlineData("disk", "group", "group", "Exists")]
    [InlineData("disk", "group", "group json", "Conflict")]
    [InlineData("disk", "group", "group repeatable", "Conflict")]
    [InlineData("disk", "group", "group v2", "Conflict")]
    [InlineData("disk", "group", "group v2 typed", "Conflict")]
    [InlineData("disk", "group", "group v2 empty", "New")]
    [InlineData("disk", "group", "group rekeyed", "New")]
    [InlineData("disk", "group hosted", "group hosted v2", "Conflict")]
    [InlineData("disk", "group hosted", "group hosted rekeyed", "Conflict")]
    [InlineData("disk", "map", "map json", "Conflict")]
    [InlineData("disk", "map", "map secret", "Conflict")]
    [InlineData("disk", "map secret", "map rekeyed", "Conflict")]
    [InlineData("peer", "group", "group json", "Conflict")]
    [InlineData("peer", "group", "group repeatable", "Conflict")]
    [InlineData("peer", "group", "group v2", "New")]
    [InlineData("peer", "group hosted", "group json", "Conflict")]
    [InlineData("peer", "group hosted", "group json available", "Conflict")]
    [InlineData("peer", "map", "map secret", "Conflict")]
    [InlineData("backup", "map secret", "map rekeyed", "Conflict")]
    [InlineData("backup", "group hosted", "group hosted v2", "Conflict")]
    [InlineData("restore", "group", "group", "Exists")]
    [InlineData("restore", "group", "group repeatable", "Conflict")]
    [InlineData("restore", "group", "group v2", "Conflict")]
    [InlineData("restore", "group hosted", "group hosted v2", "Conflict")]
    [InlineData("restore", "map", "map json", "Conflict")]
    [InlineData("restore", "map", "map json empty", "New")]
    public void Each_change_has_one_answer(string place, string before, string after, string answer) =>
        Assert.Equal(answer, Observe(place, before, after, new()));

    [Theory]
    [InlineData("group hosted json", "group", 1, 1), InlineData("group hosted json", "group", 1, 2), InlineData("group hosted json", "group hosted", 1, 1)]
    [InlineData("map json", "map", 1, 1), InlineData("map json", "map", 2, 3)]
    public void Console_nodes_stop_when_they_meet_a_service_that_has_their_group(string service, string console, int replicaCount, int consoleCount)
    {
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            List<Network> replicas = [], consoles = [];
            for (var i = 0; i < replicaCount + consoleCount; i++)
                (i < replicaCount ? replicas : consoles).Add(await world.StartAsync("shop", new NetworkOptions { Replicas = i < replicaCount ? replicaCount : null }));
            world.Isolate(consoles);
            var (served, forked) = (replicas.ConvertAll(node => Open(node, service)), consoles.ConvertAll(node => Open(node, console)));
            await world.DelayAsync(TimeSpan.FromSeconds(90));
            await served[0].Write();
            await forked[0].Write();

            world.Heal();
            await world.DelayAsync(TimeSpan.FromSeconds(180));
            Assert.All(consoles, static node => Assert.Contains("set Format to DatumFormat.Json()", $"{node.CheckReadiness()}", StringComparison.Ordinal));
            Assert.DoesNotContain(forked, static group => group.IsOnline());
            Assert.All(replicas, static node => Assert.True(node.CheckReadiness().IsReady));
            await served[0].Write();
        });
    }

    private static string Observe(string place, string before, string after, NetworkOptions options)
    {
        var (directory, answer) = (Directory.CreateTempSubdirectory(), "");
        options = place switch
        {
            "disk" => options with { Replicas = 1, DataDirectory = directory.FullName, SecretKey = SecretKey.FromText("the stored node") },
            "peer" => options with { Replicas = 1 },
            _ => options with { Replicas = 1, Backup = new Uri(directory.FullName).AbsoluteUri },
        };
        using (var world = new SimulatedWorld())
            world.Run(async () => answer = await ObserveAsync(world, place, before, after, options));
        directory.Delete(recursive: true);
        return answer;
    }

    private static async Task<string> ObserveAsync(SimulatedWorld world, string place, string before, string after, NetworkOptions options)
    {
        var node = await world.StartAsync("shop", options);
        await node.Collections.Map<int, int>("other").SetAsync(1, 1); // tells a second node that it belongs to this cluster
        var earlier = Open(node, before);
        await WaitAsync();
        await earlier.Write();
        await WaitAsync();
        if (place is "disk" or "restore")
            await node.DisposeAsync();

        node = await world.StartAsync("shop", place == "restore" ? options.Restoring() : options);
        node.Collections.Map<int, int>("other");
        await WaitAsync();
        var later = Open(node, after);
        await WaitAsync();
        if (!later.IsOnline())
            return "Conflict";
        if (!node.CheckReadiness().IsReady)
            return "Unready";
        if (await later.HasData())
            return "Exists";
        return node.Local.Findings.GetFindings().Any(static finding => finding is { Code: "unopened-data", Level: FindingLevel.Degraded }) ? "LeftBehind" : "New";

        Task WaitAsync() => world.DelayAsync(TimeSpan.FromSeconds(40));
    }

    private static (Func<bool> IsOnline, Func<Task> Write, Func<Task<bool>> HasData) Open(Network node, string definition)
    {
        var words = definition.Split(' ').ToHashSet(StringComparer.Ordinal);
        var (format, allowsEmptyStart) = (words.Contains("json") ? DatumFormat.Json() : null, words.Contains("empty"));
        if (words.Contains("map"))
        {
            var secret = words.Contains("secret") ? UniqueId.From("a") : words.Contains("rekeyed") ? UniqueId.From("b") : default(UniqueId?);
            var map = node.Collections.Map<int, int>("stock", new() { Format = format, Secret = secret, AllowEmptyStart = allowsEmptyStart });
            return (() => map.When.Online().IsMet, async () => await map.SetAsync(1, 1), () => Task.FromResult(map.Count > 0));
        }

        var signature = words.Contains("v2") ? "v2" : "v1";
        IStateMachine<long, Unit, long> machine = words.Contains("typed") ? new TypedTally(signature) : new Tally(signature);
        var group = node.Groups.Join(words.Contains("rekeyed") ? GroupKey.FromSecret("another key") : StoredWorld.Key, machine, new GroupOptions
        {
            Format = format,
            AllowEmptyStart = allowsEmptyStart,
            RepeatableCalls = words.Contains("repeatable"),
            IsHosted = words.Contains("hosted"),
            Name = words.Contains("hosted") ? "tally" : null,
            Safety = words.Contains("available") ? Safety.Available : node.Groups.DefaultSafety,
        });
        return (() => group.IsOnline, async () => await group.ExecuteAsync(1), async () => (await group.QueryAsync(default)).Result > 0);
    }
}
