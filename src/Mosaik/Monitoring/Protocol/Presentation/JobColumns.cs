using System.Globalization;
using Mosaik.Jobs;

namespace Mosaik.Monitoring.Protocol.Presentation;

/// <summary>Defines the columns of the consumer group table, which is shown by <c>mosaik jobs list</c> and on the jobs web page.</summary>
internal static class JobColumns
{
    public static IReadOnlyList<string> Titles { get; } = ["Group", "Workers", "Waiting", "Delayed", "Running", "Dead", "In/s", "Done/s", "Failed/s", "Oldest"];

    public static string[] FormatCells(ConsumerGroupStatistics group)
    {
        double[] numbers =
            [group.Workers, group.Waiting, group.Delayed, group.Running, group.DeadLetters, group.EnqueuedPerSecond, group.CompletedPerSecond, group.FailedPerSecond];
        return
        [
            group.Name.Length > 0 ? group.Name : "-",
            .. numbers.Select(static number => number.ToString(number < 100 ? "0.##" : "0", CultureInfo.InvariantCulture)),
            group.Waiting > 0 ? TimeSpan.FromSeconds((long)group.OldestAge.TotalSeconds).ToString("c", CultureInfo.InvariantCulture) : "-",
        ];
    }
}
