using System.Diagnostics;
using System.Globalization;

namespace Mosaik.Bench.Interfaces;

/// <summary>Times whole runs of the CLI against a cluster. The CPU time is that of the tool's process alone.</summary>
internal static class Tool
{
    public static string[] Names { get; } = ["cli-get", "cli-put", "cli-scan", "cli-export", "cli-import", "cli-backup"];

    /// <summary>Returns the cost of each of <see cref="Names"/> for a table of orders with ten lines.</summary>
    public static async Task<Cost[]> MeasureAsync(string tool, int rowCount)
    {
        await using var cluster = new Cluster(Setups.NoHost);
        await cluster.StartAsync(static _ => { });
        var shop = (await Rows.FillShopsAsync(cluster, new(10)))[0];
        foreach (var ids in Enumerable.Range(0, rowCount).Chunk(500))
            await Task.WhenAll(ids.Select(id => shop.Orders.SetAsync(id, Order.Create(id, 10)).AsTask()));

        var file = Path.Combine(cluster.Directory, "orders.jsonl");
        string[] network = ["--network", Cluster.Name, "--listen", "127.0.0.1:0", "--peer", $"{cluster.Nodes[0].Local.Address}"];
        string[][] commands =
        [
            ["table", "get", "main/orders", "7", .. network],
            ["table", "set", "main/orders", "7", System.Text.Json.JsonSerializer.Serialize(Order.Create(7, 10)), .. network],
            ["table", "dump", "main/orders", .. network],
            ["table", "export", "main/orders", file, .. network],
            ["table", "import", "main/imports", file, .. network],
            ["group", "backup", "main", file + ".backup", "--data", Path.Combine(cluster.Directory, "0")],
        ];
        List<Cost> costs = [];
        foreach (var command in commands)
            costs.Add(await RunAsync(tool, command, cluster.Key));
        return [.. costs];
    }

    // .NET cannot read the CPU time of a process that has exited, so the shell reports it.
    private static async Task<Cost> RunAsync(string tool, string[] arguments, string key)
    {
        var start = new ProcessStartInfo("bash", ["-c", "TIMEFORMAT='%R %U %S'; time \"$@\" >/dev/null", "bash", tool, .. arguments])
        {
            RedirectStandardError = true,
            Environment = { ["MOSAIK_KEY"] = key, ["LC_ALL"] = "C" },
        };
        using var process = Process.Start(start) ?? throw new InvalidOperationException("Bash did not start.");
        var errors = await process.StandardError.ReadToEndAsync();
        await process.WaitForExitAsync();
        if (process.ExitCode != 0)
            throw new InvalidOperationException($"mosaik {arguments[0]} {arguments[1]} failed: {errors}");
        var times = Array.ConvertAll(errors.TrimEnd().Split('\n')[^1].Split(' '), static seconds => 1e6 * double.Parse(seconds, CultureInfo.InvariantCulture));
        return new(times[1] + times[2], times[0], Bytes: null);
    }
}
