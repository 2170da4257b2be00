using System.CommandLine;
using Amazon.Runtime;
using Amazon.SSO;
using Azure;
using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Cli.Cluster;
using Mosaik.Cli.Commands;
using Mosaik.Cli.Groups;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Cli.Backups;

/// <summary><c>mosaik backup list</c> and <c>verify</c>, which read a continuous backup without a running cluster.</summary>
internal static class BackupCommands
{
    private const string AwsProfileAdvice = "; with an SSO profile, run 'aws sso login'; with a profile of 'aws login', "
        + "set the variables that 'aws configure export-credentials --format env' prints";

    public static readonly Argument<string> Url =
        GroupCommands.CreateNonEmptyArgument("URL", "The value of Mosaik:Backup, such as file:///backups/shop or s3://bucket/shop.");

    private static readonly Option<string> Group = new("--group") { HelpName = "NAME", Description = "Reads only the group with this name. Default: all groups." };

    private static readonly Option<string> Since = new("--since")
    {
        HelpName = "TIME",
        Description = "Reads only what a restore to this time or later needs, such as 2026-12-27T10:00Z. Default: the whole backup.",
    };

    public static readonly SecretOption Key = new("--backup-key", "MOSAIK_BACKUP_KEY", SettingText.Read, "The value of Mosaik:BackupKey. Default: none.");

    public static readonly SecretOption PreviousKey = new(
        "--previous-backup-key", "MOSAIK_PREVIOUS_BACKUP_KEY", SettingText.Read, "The value of Mosaik:PreviousBackupKey. Default: none.");

    public static Command Create() => new("backup", "Inspects a continuous backup, and restores a running cluster to a point in time.")
    {
        Create("list", "Lists the periods to which each group can be restored, and the cluster's name for Mosaik:RestoreReplaces. A period ends with its last write.", verifiesData: false),
        Create("verify", "Downloads and checks the whole backup. Exits with 1 if an object is missing or damaged.", verifiesData: true),
        BackupRestoreCommand.Create(),
        BackupExportCommand.Create(),
    };

    public static string FormatTime(DateTimeOffset time) => BackupLocation.FormatTime(time.ToUnixTimeMilliseconds());

    private static Command Create(string name, string description, bool verifiesData)
    {
        var command = new Command(name, description) { Url, Group, Since, NodeOptions.Json };
        Key.AddTo(command);
        PreviousKey.AddTo(command);
        command.SetAction((parseResult, cancellation) =>
            GroupCommands.RunAsync(completionText: "the backup was read", () => RunAsync(parseResult, verifiesData, cancellation)));
        return command;
    }

    private static async Task RunAsync(ParseResult parseResult, bool verifiesData, CancellationToken cancellation)
    {
        List<BackedUpGroup> groups = [];
        var cluster = "-";
        await ReadAsync(parseResult, async reader =>
        {
            DateTimeOffset? since = parseResult.GetValue(Since) is { } text ? BackupLocation.ParseTime(text) : null;
            groups = await reader.DescribeAllAsync(new BackupQuery(verifiesData, parseResult.GetValue(Group), since), cancellation);
            if (await reader.ReadOwnerAsync(cancellation) is { } owner)
                cluster = $"{await reader.ReadNameAsync(owner, cancellation)}";
        }, cancellation);
        if (groups.Count == 0 && parseResult.GetValue(Group) is not null)
            throw new ToolException("the URL holds no backup of that group; omit --group to list the names");
        if (groups.Count == 0)
            throw new ToolException("the URL holds no backup; check the path, and check that the cluster has written data");
        var rows = groups.SelectMany(group => CreateRows(group, repeatsBytes: parseResult.GetValue(NodeOptions.Json))).Select(row => (string[])[.. row, cluster]);
        ClusterCommands.PrintTable(parseResult, ["group", "type", "from", "to", "bytes", "directory", "cluster"], [.. rows]);
        var stderr = parseResult.InvocationConfiguration.Error;
        foreach (var line in groups.SelectMany(static group => group.Problems.Select(problem => $"{group.Name}: {problem.Message}")))
            await stderr.WriteLineAsync(UntrustedText.SanitizeLine(line), CancellationToken.None);
        var corruptedCount = groups.Count(static group => group.Problems.Count > 0);
        if (corruptedCount > 0)
            throw new ToolException($"the backup of {Phrases.FormatCount(corruptedCount, "group")} cannot be read completely");
        if (verifiesData)
            await stderr.WriteLineAsync($"the backup of {Phrases.FormatCount(groups.Count, "group")} is intact", CancellationToken.None);
    }

    public static async Task ReadAsync(ParseResult parseResult, Func<BackupReader, Task> read, CancellationToken cancellation)
    {
        try
        {
            var location = BackupLocation.Parse(parseResult.GetRequiredValue(Url));
            if (location.Time is not null)
                throw new UsageException("the URL must not have a time");
            using var client = BackupClient.Open(location, Key.ReadValue(parseResult), PreviousKey.ReadValue(parseResult));
            await read(new BackupReader(client));
        }
        catch (FormatException error)
        {
            throw new UsageException(error.Message);
        }
        catch (BackupException error) when (error.InnerException is { } cause)
        {
            // The AWS SDK throws these two types if it cannot get credentials.
            var advice = cause is AmazonClientException or AmazonSSOException ? AwsProfileAdvice : "";
            throw new ToolException($"{error.Message}: {DescribeCause(cause)}{advice}");
        }
    }

    // An SDK lists its reasons in further lines and inner exceptions. Only Azure's responses continue with their headers instead.
    private static string DescribeCause(Exception cause)
    {
        var lines = cause.Message.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        var text = string.Join(' ', cause is RequestFailedException ? lines.Take(1) : lines);
        return cause.InnerException is { } inner && DescribeCause(inner) is var reason && !text.Contains(reason, StringComparison.Ordinal) ? $"{text} ({reason})" : text;
    }

    private static IEnumerable<string[]> CreateRows(BackedUpGroup group, bool repeatsBytes)
    {
        var periods = group.Ranges.Select(static range => (FormatTime(range.From), FormatTime(range.To))).DefaultIfEmpty(("-", "-"));
        foreach (var (i, (start, end)) in periods.Index())
        {
            var bytes = i == 0 || repeatsBytes ? $"{group.Bytes}" : "-"; // the size belongs to the whole group
            yield return [UntrustedText.SanitizeLine(group.Name), GroupCommands.FormatForDisplay(group.Label), start, end, bytes, UntrustedText.SanitizeLine(group.GroupDirectory)];
        }
    }
}
