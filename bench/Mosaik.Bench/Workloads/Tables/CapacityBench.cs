using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Mosaik.Backups.Driver;
using Mosaik.Bench.Contracts;
using Mosaik.Groups;
using Mosaik.Tests;

namespace Mosaik.Bench.Workloads.Tables;

/// <summary>
/// Fills a table in a process with a heap limit, reads every row, and restarts, backs up and restores it under the same limit. It reports the
/// payload per byte of the whole live heap, and the same for the <c>used_memory</c> of Redis.
/// </summary>
internal sealed record CapacityBench(int HeapMiB, int PayloadMiB, int ValueBytes)
{
    private const double MiB = 1 << 20;
    private const int RedisPort = 7001, BatchBytes = 64 * 1024;

    private int Rows => (int)(PayloadMiB * MiB / ValueBytes);

    /// <summary>A string whose JSON, with its quotes, has the size of a value.</summary>
    private string Value { get; } = new('v', ValueBytes - 2);

    public static CapacityBench? Parse(params string[] numbers) =>
        Array.ConvertAll(numbers, static text => int.TryParse(text, CultureInfo.InvariantCulture, out var number) ? number : 0)
            is [> 0 and var heap, > 0 and var payload, > 2 and var value] ? new(heap, payload, value) : null;

    public async Task<int> RunAsync()
    {
        using var folder = new DiskFolder();
        string[] program = Path.GetFileNameWithoutExtension(Environment.ProcessPath) == "dotnet" ? [typeof(CapacityBench).Assembly.Location] : [];
        foreach (var phase in (string[])["fill", "restart", "backup", "restore"])
        {
            var start = new ProcessStartInfo(
                Environment.ProcessPath ?? "dotnet", [.. program, "capacity-node", phase, folder.Path, $"{HeapMiB}", $"{PayloadMiB}", $"{ValueBytes}"]);
            start.Environment["DOTNET_GCHeapHardLimit"] = $"{(long)HeapMiB << 20:x}";
            using var process = Process.Start(start) ?? throw new IOException("The node did not start.");
            await process.WaitForExitAsync();
            if (process.ExitCode != 0)
                return 3;
        }

        await MeasureRedisAsync();
        return 0;
    }

    public async Task<int> RunNodeAsync(string phase, string directory)
    {
        var watch = Stopwatch.StartNew();
        var (data, backup) = (Path.Combine(directory, "data"), new Uri(Path.Combine(directory, "backup")).AbsoluteUri);
        await File.WriteAllTextAsync(Path.Combine(directory, "mosaik-backup"), ""); // marks the backup's volume
        if (phase == "restore")
            Directory.Delete(data, recursive: true);
        var options = new NetworkOptions { DataDirectory = data, BindAddresses = [new(IPAddress.Loopback, 0)], Backup = phase is "backup" or "restore" ? backup : null };
        await using var network = await OpenNode.StartAsync("bench", phase == "restore" ? options.Restoring() : options);
        var table = network.Collections.Table<int, string>("bench", new() { Safety = Safety.Majority(1) });
        if (phase == "fill")
        {
            await table.When.Online();
            foreach (var keys in Enumerable.Range(0, Rows).Chunk(1 + (BatchBytes / (ValueBytes + 16))))
                await table.TransactAsync(transaction => Array.ForEach(keys, key => transaction.Set(key, Value)));
        }

        using var patience = new CancellationTokenSource(TimeSpan.FromMinutes(10));
        for (var updated = table.When.Updated(); table.Count < Rows; updated = table.When.Updated())
            await updated.WaitAsync(patience.Token);
        while (network.Groups.Context.Backup?.GetStatus(network.Groups.Drivers).Groups is not (null or [{ Lag.Ticks: 0 }]))
            await Task.Delay(TimeSpan.FromMilliseconds(50), patience.Token);
        var (elapsed, before) = (watch.Elapsed, GC.GetTotalMemory(forceFullCollection: true));
        if (!Enumerable.Range(0, Rows).All(key => table.TryGetValue(key, out var value) && value == Value))
            throw new InvalidDataException("A row is missing or has changed.");
        Report($"mosaik {phase}", before, GC.GetTotalMemory(forceFullCollection: true), elapsed);
        return 0;
    }

    private async Task MeasureRedisAsync()
    {
        using var client = new TcpClient();
        try
        {
            await client.ConnectAsync(IPAddress.Loopback, RedisPort);
        }
        catch (SocketException)
        {
            await Console.Error.WriteLineAsync("Redis is skipped. Start it with bench/peers.sh start redis.");
            return;
        }

        await using var writer = new StreamWriter(client.GetStream(), leaveOpen: true) { AutoFlush = true };
        using var reader = new StreamReader(client.GetStream());
        await writer.WriteAsync(
            $"EVAL \"local v = string.rep('v', {ValueBytes}) for i = 1, {Rows} do redis.call('SET', 'c' .. i, v) end "
            + $"local used = string.match(redis.call('INFO', 'memory'), 'used_memory:(%d+)') for i = 1, {Rows} do redis.call('DEL', 'c' .. i) end "
            + "return tonumber(used)\" 0\r\n");
        var reply = await reader.ReadLineAsync();
        var used = reply is [':', .. var number] ? long.Parse(number, CultureInfo.InvariantCulture) : throw new IOException($"Redis has answered: {reply}");
        Report("redis", used, used, null);
    }

    private void Report(string side, long before, long after, TimeSpan? elapsed) => Console.WriteLine(JsonSerializer.Serialize(
        new { side, HeapMiB, PayloadMiB, ValueBytes, LiveMiB = before >> 20, AfterReadingMiB = after >> 20, Density = Math.Round(PayloadMiB * MiB / after, 3), elapsed },
        JsonSerializerOptions.Web));
}
