using System.CommandLine;
using Mosaik.Monitoring.Driver;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Cli;

/// <summary>Keeps a command in a replica's container from downloading more than their common memory limit can hold, which would kill the replica.</summary>
/// <param name="IsStrict">
/// Whether an estimate is enough to refuse. A command that names its own network or backup is refused only if the data alone does not fit.
/// </param>
internal sealed record SharedMemoryLimit(bool IsStrict)
{
    // The snapshot in transit, the state, and the garbage of loading and printing it.
    private const int PeakFactor = 3;

    /// <summary>Asks the members for the size of a group, and checks it before the command joins. Does nothing outside a replica.</summary>
    /// <exception cref="ToolException">The group may not fit.</exception>
    public static async Task CheckAsync(CommandContext context, GroupId group, CancellationToken cancellation)
    {
        if (context.ParseResult.InvocationConfiguration is not ToolConfiguration { MemoryLimit: not null })
            return;
        await using var watcher = context.Network.Monitor.CreateWatcher(new WatchSettings { Interval = TimeSpan.FromMilliseconds(200) });
        for (var overview = watcher.Overview; ; overview = await watcher.WaitForNextAsync(cancellation))
        {
            // A member that is still loading the group reports too little, so wait for the leader or for all answers.
            var view = overview.Groups.FirstOrDefault(view => view.Id == group);
            if (!overview.IsSettled && view is not { StateBytes: > 0, Leader: not null })
                continue;
            await CheckAsync(context.ParseResult, view?.StateBytes);
            return;
        }
    }

    /// <summary>Checks the size of a download, which is null if it is unknown. Does nothing outside a replica.</summary>
    /// <exception cref="ToolException">The data may not fit.</exception>
    public static async Task CheckAsync(ParseResult parseResult, long? dataBytes)
    {
        if (parseResult.InvocationConfiguration is not ToolConfiguration { MemoryLimit: { } limit } configuration)
            return;
        GC.Collect(0); // the runtime measures the container's memory during a collection
        var memory = GC.GetGCMemoryInfo();
        var freeBytes = Math.Max(0, Math.Min(memory.HighMemoryLoadThresholdBytes - memory.MemoryLoadBytes, memory.TotalAvailableMemoryBytes));
        if (dataBytes * PeakFactor <= freeBytes)
            return;
        var need = dataBytes is { } bytes
            ? $"downloads {Usage.FormatBytes(bytes)} and may need {Usage.FormatBytes(bytes * PeakFactor)} of memory"
            : "downloads data of unknown size";
        var message = DescribeShortage(need, freeBytes);
        if (dataBytes > (limit.IsStrict ? 0 : freeBytes))
            throw new ToolException(message);
        await configuration.Error.WriteLineAsync($"warning: {message}");
    }

    /// <summary>Measures the memory that is left for an import, after the command has downloaded the group. Returns null outside a replica.</summary>
    public static ImportCheck? BeginImport(ParseResult parseResult, bool isDryRun)
    {
        if (parseResult.InvocationConfiguration is not ToolConfiguration { MemoryLimit: { } limit } configuration)
            return null;
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true); // returns the garbage of the download
        GC.Collect(0); // a collection measures the memory before it frees any
        var memory = GC.GetGCMemoryInfo();
        return new(Math.Max(0, memory.HighMemoryLoadThresholdBytes - memory.MemoryLoadBytes), refuses: limit.IsStrict && !isDryRun, configuration.Error);
    }

    private static string DescribeShortage(string need, long freeBytes)
    {
        var job = $"{GetServiceName()}-cli";
        return $"this command {need}, but shares its memory limit with a replica, and {Usage.FormatBytes(freeBytes)} are free; "
            + $"run it in a separate pod ('kubectl create job {job} --from=cronjob/{job}', then 'kubectl exec -i job/{job} -- ...') "
            + "or container ('docker compose run --rm cli ...')";
    }

    // A StatefulSet names its pods NAME-ORDINAL.
    private static string GetServiceName() =>
        Environment.MachineName.Split('-') is [_, _, ..] parts && parts[^1].All(char.IsAsciiDigit) ? string.Join('-', parts[..^1]) : "NAME";

    /// <summary>Compares the data that an import adds with the free memory, while the import checks its file.</summary>
    internal sealed class ImportCheck(long freeBytes, bool refuses, TextWriter stderr)
    {
        // The command and the replica each keep a copy, with its overhead. Their garbage and the uncompressed size are only estimates, so they cause only a warning.
        private const double MinFactor = 2.25;

        // The measurement of the free memory is less exact than this.
        private const int MinCheckedBytes = 8 * 1024 * 1024;

        private bool _hasWarned;

        /// <exception cref="ToolException">The data does not fit.</exception>
        public void Check(long compressedBytes, long uncompressedBytes, string position)
        {
            var isRefused = refuses && compressedBytes >= MinCheckedBytes && compressedBytes * MinFactor > freeBytes;
            var addedBytes = isRefused ? compressedBytes : Math.Max(compressedBytes, uncompressedBytes);
            var neededBytes = addedBytes * PeakFactor;
            if (addedBytes < MinCheckedBytes || neededBytes <= freeBytes || (_hasWarned && !isRefused))
                return;
            var message = DescribeShortage($"adds {Usage.FormatBytes(addedBytes)} {position}, which may need {Usage.FormatBytes(neededBytes)} of memory", freeBytes);
            if (isRefused)
                throw new ToolException($"{message}; nothing was imported");
            _hasWarned = true;
            stderr.WriteLine(UntrustedText.SanitizeLine($"warning: {message}"));
        }
    }
}
