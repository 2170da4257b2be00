using System.CommandLine;
using Mosaik.Monitoring.Driver;
using Mosaik.Primitives;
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
        var job = $"{GetServiceName()}-cli";
        var message = $"this command {need}, but shares its memory limit with a replica, and {Usage.FormatBytes(freeBytes)} are free; "
            + $"run it in a separate pod ('kubectl create job {job} --from=cronjob/{job}', then 'kubectl exec job/{job} -- ...') "
            + "or container ('docker compose run --rm cli ...')";
        if (dataBytes > (limit.IsStrict ? 0 : freeBytes))
            throw new ToolException(message);
        await configuration.Error.WriteLineAsync($"warning: {message}");
    }

    // A StatefulSet names its pods NAME-ORDINAL.
    private static string GetServiceName() =>
        Environment.MachineName.Split('-') is [_, _, ..] parts && parts[^1].All(char.IsAsciiDigit) ? string.Join('-', parts[..^1]) : "NAME";
}
