using System.Collections.Concurrent;
using System.Diagnostics;

namespace Mosaik.EndToEnd.Tests.Deployments;

/// <summary>
/// Clients that open accounts on one pod and credit them on another, with 5,000 writes per second in all if the machine allows. They never
/// retry, and catch up after a delay.
/// </summary>
internal sealed class AccountTraffic : IAsyncDisposable
{
    private const int WritesPerSecond = 5000, Clients = 32, AccountsPerRequest = 50;

    private readonly Cluster _cluster;
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentDictionary<int, (string? Opener, string? Creditor)> _releases = [];
    private readonly Task _clients;
    private volatile bool _isStopping;
    private int _batches;

    public AccountTraffic(Cluster cluster)
    {
        _cluster = cluster;
        _clients = Task.WhenAll(Enumerable.Range(0, Clients).Select(_ => WriteAsync()));
    }

    private int Writes => AccountsPerRequest * _releases.Values.Sum(static by => by is (null, _) ? 0 : by is (_, null) ? 1 : 2);

    /// <summary>The accounts that the second release opened and the first one updated, without knowing their last member.</summary>
    private int UpdatedByOlderRelease => AccountsPerRequest * _releases.Values.Count(static by => by is ("2", "1"));

    public async Task StopAsync()
    {
        _isStopping = true;
        await _clients;
        _clock.Stop();
    }

    /// <summary>Every pod must have every acknowledged write once. Then it stops the pods, whose disks must hold the same bytes.</summary>
    public async Task VerifyAsync()
    {
        Assert.NotEqual(0, UpdatedByOlderRelease);
        var pods = _cluster.Serving;
        foreach (var pod in pods)
        {
            var lines = (await _cluster.SendAsync(pod, "/accounts") ?? "").Split('\n').ToHashSet(StringComparer.Ordinal);
            var lost = _releases.Where(static batch => batch.Value.Opener is not null).SelectMany(batch => Enumerable.Range(batch.Key, AccountsPerRequest).Where(key =>
            {
                var email = batch.Value.Opener == "2" ? $"{key}@shop" : "";
                return !lines.Contains($"{key} 1 {email}") && (batch.Value.Creditor is not null || !lines.Contains($"{key} 0 {email}"));
            }));
            Assert.Empty(lost);
        }

        await _cluster.StopAsync(pods);
        var first = await ExportBytesAsync(pods[0]);
        foreach (var pod in pods[1..])
            Assert.Equal(first, await ExportBytesAsync(pod));
    }

    public async ValueTask DisposeAsync() => await StopAsync();

    public override string ToString() =>
        $"{Writes} writes in {_clock.Elapsed.TotalSeconds:F0} s ({Writes / _clock.Elapsed.TotalSeconds:F0} per second), {UpdatedByOlderRelease} of them updates by the older release";

    // Without a recorded layout, postcard values are exported as their bytes.
    private static async Task<string> ExportBytesAsync(Pod pod)
    {
        foreach (var file in Directory.GetFiles(Path.Combine(pod.Volume, "groups"), "group", SearchOption.AllDirectories))
            await File.WriteAllLinesAsync(file, (await File.ReadAllLinesAsync(file)).Where(static line => !line.StartsWith("layout", StringComparison.Ordinal)));
        var export = await ToolCall.RunAsync("group", "export", "accounts", "-", "--data", pod.Volume);
        Assert.True(export.ExitCode == 0, export.Errors);
        Assert.Matches(@"^\{""key"":\d+,""value(Base64"":|"":\{""Owner"")", export.Output[..100]);
        return export.Output;
    }

    private async Task WriteAsync()
    {
        while (!_isStopping)
        {
            var first = Interlocked.Increment(ref _batches) * AccountsPerRequest;
            if (TimeSpan.FromSeconds(2.0 * first / WritesPerSecond) - _clock.Elapsed is { Ticks: > 0 } early)
                await Task.Delay(early, CancellationToken.None);
            var opener = await _cluster.SendAsync($"/open/{first}/{AccountsPerRequest}");
            _releases[first] = (opener, opener is null ? null : await _cluster.SendAsync($"/credit/{first}/{AccountsPerRequest}"));
        }
    }
}
