using System.Diagnostics;
using System.Globalization;

namespace Mosaik.EndToEnd.Tests;

/// <summary>
/// Kills all replicas of a durable group simultaneously under load, and restarts them in random order. The default is one round.
/// <c>eng/scenarios/kill-replicas</c> runs twenty, and adds five replicas and a full disk.
/// </summary>
[Collection("many processes")]
[Slow]
public sealed class KilledGroupTests : IDisposable
{
    private const int Writes = 40;

    private static readonly int? LongRounds =
        Environment.GetEnvironmentVariable("MOSAIK_KILL_ROUNDS") is { } text ? int.Parse(text, CultureInfo.InvariantCulture) : null;

    private static readonly string? SmallDisk = Environment.GetEnvironmentVariable("MOSAIK_SMALL_DISK");

    private readonly string _root = Directory.CreateTempSubdirectory("mosaik-killed-").FullName;
    private readonly Random _random = new(34);

    public static bool IsLong => LongRounds is not null;

    public static bool HasSmallDisk => SmallDisk is not null;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public Task What_was_acknowledged_is_there_after_all_were_killed() => RoundsAsync(3, losesFolder: false);

    [Theory(Skip = "see eng/scenarios/kill-replicas", SkipUnless = nameof(IsLong))]
    [InlineData(5, false), InlineData(3, true), InlineData(5, true)]
    public Task Acknowledged_writes_survive_with_more_replicas_and_with_a_directory_deleted_each_round(int replicas, bool losesFolder) => RoundsAsync(replicas, losesFolder);

    [Fact(Skip = "see eng/scenarios/kill-replicas", SkipUnless = nameof(IsLong))]
    public async Task A_directory_restored_from_a_stale_copy_is_replaced()
    {
        await using var group = await StartAsync(3, DataOf);
        await group.KillAllAsync();
        Copy(DataOf("0"), DataOf("copy"));
        await RestartAsync(group, 3);

        // Long enough for the other replicas to learn of this replica's progress and persist it.
        await group.WaitForWritesAsync(8 * Writes);
        await group.KillAllAsync();
        Directory.Delete(DataOf("0"), recursive: true);
        Directory.Move(DataOf("copy"), DataOf("0"));
        foreach (var key in Keys(3))
            await group.StartAsync(key);
        await group.WaitForWritesAsync(Writes);
        await group.WaitForAllVotersAsync();
        Assert.NotEmpty(Directory.GetFiles(DataOf("0"), "*.replaced-*", SearchOption.AllDirectories));
        await VerifyAndStopAsync(group);
    }

    [Fact(Skip = "see eng/scenarios/kill-replicas", SkipUnless = nameof(HasSmallDisk))]
    public async Task A_replica_whose_disk_was_full_rejoins_without_a_restart()
    {
        await using var group = await StartAsync(3, key => key == "0" ? Path.Combine(SmallDisk!, "data") : DataOf(key));
        var ballast = Path.Combine(SmallDisk!, "ballast");
        Assert.Throws<IOException>(() => Fill(ballast));
        await group.WaitForWritesAsync(3000); // more flushes than fit in the preallocated segments
        File.Delete(ballast);
        await group.WaitForAllVotersAsync();
        await VerifyAndStopAsync(group);
    }

    private static IEnumerable<string> Keys(int replicas) => Enumerable.Range(0, replicas).Select(static i => $"{i}");

    private static void Fill(string path)
    {
        using var file = new FileStream(path, FileMode.Create, FileAccess.Write, FileShare.None, bufferSize: 0);
        for (var block = new byte[64 * 1024]; file.Length < 256 << 20;)
            file.Write(block);
    }

    private static void Copy(string from, string to)
    {
        foreach (var file in Directory.EnumerateFiles(from, "*", SearchOption.AllDirectories))
        {
            var target = Path.Combine(to, Path.GetRelativePath(from, file));
            Directory.CreateDirectory(Path.GetDirectoryName(target)!);
            File.Copy(file, target);
        }
    }

    private static async Task<GroupProcesses> StartAsync(int replicas, Func<string, string> dataOf)
    {
        var group = new GroupProcesses($"e2e-durable-{Guid.NewGuid()}", replicas) { DataOf = dataOf };
        foreach (var key in Keys(replicas))
            await group.StartAsync(key);
        await group.WaitForAllVotersAsync();
        await group.WaitForWritesAsync(Writes);
        return group;
    }

    private static async Task VerifyAndStopAsync(GroupProcesses group)
    {
        await group.WaitForAllVotersAsync();
        await group.WaitForWritesAsync(Writes);
        Assert.Empty(await group.StopAndCheckAsync());
        Write($"{group.Acknowledged} writes and {group.Reads} strong reads are in one order");
        Assert.All(await group.LeaveAsync(), static code => Assert.Equal(0, code));
    }

    private static void Write(string line) => TestContext.Current.TestOutputHelper?.WriteLine(line);

    private string DataOf(string key) => Path.Combine(_root, key);

    private async Task RoundsAsync(int replicas, bool losesFolder)
    {
        await using var group = await StartAsync(replicas, DataOf);
        for (var round = 1; round <= (LongRounds ?? 1); round++)
        {
            await group.WaitForWritesAsync(1 + _random.Next(Writes));
            await group.KillAllAsync();
            if (losesFolder)
                Directory.Delete(DataOf($"{_random.Next(replicas)}"), recursive: true);
            Write($"round {round}: the next commit came {(await RestartAsync(group, replicas)).TotalMilliseconds:F0} ms after the last start");
        }

        await VerifyAndStopAsync(group);
    }

    private async Task<TimeSpan> RestartAsync(GroupProcesses group, int replicas)
    {
        foreach (var key in Keys(replicas).OrderBy(_ => _random.Next()).ToArray())
            await group.StartAsync(key);
        var started = Stopwatch.GetTimestamp();
        await group.WaitForWritesAsync(1);
        var gap = Stopwatch.GetElapsedTime(started);
        await group.WaitForAllVotersAsync();
        return gap;
    }
}
