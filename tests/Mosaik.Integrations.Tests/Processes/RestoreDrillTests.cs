using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;

namespace Mosaik.Integrations.Tests.Processes;

/// <summary>
/// Three processes are killed under load, lose their volumes, and are restored. eng/scenarios/lose-volumes sets the store and the number
/// of rounds.
/// </summary>
public sealed class RestoreDrillTests(ITestOutputHelper output) : IDisposable
{
    private const string BackupKey = "a backup key that only these tests have";

    private static readonly string[] Kinds = ["map", "table", "queue", "machine", "state"];
    private static readonly TimeSpan MaxLoss = TimeSpan.FromSeconds(2);
    private static readonly int Rounds = int.Parse(Environment.GetEnvironmentVariable("MOSAIK_DRILL_ROUNDS") ?? "1", CultureInfo.InvariantCulture);

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = BusyMachine.Timeout };
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-drill-");
    private readonly Socket[] _siloPorts = [WebService.ReservePort(), WebService.ReservePort(), WebService.ReservePort()];
    private readonly List<Replica> _replicas = [];

    private string Volumes => Path.Combine(_folder.FullName, "volumes");

    private string Url => Environment.GetEnvironmentVariable("MOSAIK_DRILL_URL") is [_, ..] url ? url : new Uri(Path.Combine(_folder.FullName, "backup")).AbsoluteUri;

    [Fact, Slow]
    public async Task Each_group_is_restored_to_a_recent_prefix_of_its_history()
    {
        await File.WriteAllTextAsync(Path.Combine(_folder.FullName, "mosaik-backup"), ""); // marks the backup's volume
        await StartAsync();
        var counts = new int[Kinds.Length];
        for (var round = 1; round <= Rounds; round++)
        {
            var (acknowledged, backedUpAt, killedAt) = await WriteAndKillAsync(counts, TimeSpan.FromMilliseconds(round * 370 % 1000));
            Directory.Delete(Volumes, recursive: true);
            await StartAsync($"Mosaik:RestoreFrom={Url}", $"Mosaik:RestoreReplaces={await ReadNameAsync()}");
            for (var i = 0; i < Kinds.Length; i++)
            {
                // Reading the queue completes its jobs, so the jobs of earlier rounds must not return.
                var first = Kinds[i] == "queue" ? counts[i] : 0;
                var numbers = Assert.IsType<int[]>(await _http.GetFromJsonAsync<int[]>($"{await _replicas[round % 3].Url}/{Kinds[i]}"));
                Assert.Equal(Enumerable.Range(first, numbers.Length), numbers);
                var restored = first + numbers.Length - counts[i];
                Assert.InRange(restored, Math.Max(1, acknowledged[i].Count(time => time < backedUpAt)), acknowledged[i].Count + 1);
                var loss = killedAt - acknowledged[i].Skip(restored).Append(killedAt).Min();
                output.WriteLine($"round {round}, {Kinds[i]}: {restored} of {acknowledged[i].Count} writes, lost the last {loss.TotalMilliseconds:0} ms");

                // A single round runs beside other tests on a busy machine, so only the long drill enforces a time limit.
                Assert.InRange(loss, TimeSpan.Zero, Rounds > 1 ? MaxLoss : BusyMachine.Timeout);
                counts[i] += restored;
            }
        }
    }

    public void Dispose()
    {
        output.WriteLine(string.Join('\n', _replicas.SelectMany(static replica => replica.Log)));
        _replicas.ForEach(static replica => replica.Dispose());
        Array.ForEach(_siloPorts, static port => port.Dispose());
        _http.Dispose();
        _folder.Delete(recursive: true);
    }

    private async Task StartAsync(params string[] settings)
    {
        _replicas.ForEach(static replica => replica.Dispose());
        _replicas.Clear();
        foreach (var port in _siloPorts.Select(static socket => Assert.IsType<IPEndPoint>(socket.LocalEndPoint).Port))
        {
            _replicas.Add(new Replica($"{port}",
            [
                "Drill=true", "Urls=http://127.0.0.1:0", $"SiloPort={port}", "Mosaik:Key=a key that only these tests have", "Mosaik:Replicas=3", "Mosaik:Listen=127.0.0.1:0",
                $"Mosaik:Peers={(_replicas is [var first, ..] ? await first.Node : "")}", $"Mosaik:DataDirectory={Path.Combine(Volumes, $"{port}")}",
                $"Mosaik:Backup={Url}", $"Mosaik:BackupKey={BackupKey}", "Mosaik:BackupRetention=30d", .. settings,
            ]));
        }

        foreach (var url in await Task.WhenAll(_replicas.Select(static replica => replica.Url)))
            await BusyMachine.UntilAsync(async () => await SucceedsAsync($"{url}/ready") && await SucceedsAsync($"{url}/state"));
    }

    private async Task<ClusterName> ReadNameAsync()
    {
        using var store = BackupClient.Open(BackupLocation.Parse(Url), BackupKey, null);
        var reader = new BackupReader(store);
        return await reader.ReadNameAsync(Assert.IsType<BackupOwner>(await reader.ReadOwnerAsync(default)), default);
    }

    private async Task<bool> SucceedsAsync(string url)
    {
        using var response = await _http.GetAsync(new Uri(url));
        return response.IsSuccessStatusCode;
    }

    /// <summary>Writes to all groups until the store lists 2 s of those writes, and kills all processes after a further delay.</summary>
    private async Task<(List<DateTimeOffset>[] Acknowledged, DateTimeOffset BackedUpAt, DateTimeOffset KilledAt)> WriteAndKillAsync(int[] counts, TimeSpan delay)
    {
        using var killing = new CancellationTokenSource();
        using var store = BackupClient.Open(BackupLocation.Parse(Url), BackupKey, null);
        var acknowledged = Array.ConvertAll(Kinds, static _ => new List<DateTimeOffset>());
        await Task.WhenAll(Kinds.Select((_, kind) => WriteAsync(kind)));
        var backedUpAt = DateTimeOffset.UtcNow + MaxLoss;
        Task[] writers = [.. Kinds.Select((_, kind) => WriteUntilKilledAsync(kind))];
        await Task.Delay(MaxLoss); // the duration of the load
        await BusyMachine.UntilAsync(async () => Array.Exists(writers, static writer => writer.IsFaulted) || (await new BackupReader(store).ListAsync(default))
            .Count(group => group.Name.Split('/').Intersect(Kinds).Any() && group.Ranges is [.., var last] && last.To > backedUpAt) == Kinds.Length);
        await Task.Delay(delay); // varies the moment of the failure within the upload interval
        await killing.CancelAsync();
        var killedAt = DateTimeOffset.UtcNow;
        Parallel.ForEach(_replicas, static replica => replica.Kill());
        await Task.WhenAll(writers);
        return (acknowledged, backedUpAt, killedAt);

        async Task WriteAsync(int kind)
        {
            await _http.GetStringAsync(new Uri($"{await _replicas[kind % 3].Url}/{Kinds[kind]}/{counts[kind] + acknowledged[kind].Count}"));
            acknowledged[kind].Add(DateTimeOffset.UtcNow);
        }

        async Task WriteUntilKilledAsync(int kind)
        {
            using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(25));
            try
            {
                while (await pace.WaitForNextTickAsync())
                    await WriteAsync(kind);
            }
            catch (Exception error) when (error is HttpRequestException or SocketException && killing.IsCancellationRequested)
            {
                // The outcome of the last write is unknown.
            }
        }
    }
}
