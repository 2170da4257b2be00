using System.CommandLine;
using Mosaik.Cli.Collections;
using Mosaik.Cli.Commands;
using Mosaik.Cli.Watching;
using Mosaik.Codecs.Json;
using Mosaik.Groups;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Cli.Cluster;

/// <summary><c>mosaik cluster …</c>: the options and steps shared by the commands that repair a running cluster.</summary>
internal static class ClusterCommands
{
    public static readonly SecretOption GroupKeyOption = new(
        "--group-key", "MOSAIK_GROUP_KEY", SettingText.Read, "The key of a group that the application joins with its own GroupKey. Default: none.");

    public static readonly Argument<string?> Group = new("GROUP")
    {
        Description = "The name of a group or collection, or at least the first 6 digits of its id. Default: all groups.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    public static readonly Option<TimeSpan?> Wait = NodeOptions.CreateTimeoutOption(
        "--wait", "The longest time to wait for the nodes to be found, and for a change to take effect. Default: 30s, but 1h for copying restored data.");

    public static readonly Option<bool> Yes = new("--yes", "-y") { Description = "Skips the confirmation prompt." };

    public static Command Create() => new("cluster", "Verifies or compacts a running cluster, moves its leaders, and recovers it from a lost quorum, a split brain or differing states.")
    {
        ClusterRecoverCommand.Create(), ClusterResolveCommand.Create(), ClusterVerifyCommand.Create(), ClusterRepairCommand.Create(),
        ClusterMoveLeaderCommand.Create(), ClusterCompactCommand.Create(),
    };

    public static Command Create(string name, string description, Func<ClusterSession, CancellationToken, Task<int>> run, Argument<string?>? group = null)
    {
        var command = new Command(name, description) { group ?? Group, NodeOptions.Network, Yes, Wait };
        CollectionCommands.Secret.AddTo(command);
        GroupKeyOption.AddTo(command);
        NodeOptions.AddTo(command, hasDataOption: false);

        // On Ctrl+C, the CLI prints "interrupted before", followed by this text.
        const string InterruptedBefore = "the command was complete; run it again to see what is left";
        command.SetAction((parseResult, cancellation) => CommandContext.RunAsync(
            parseResult, NodeSettings.CreateForObserver(parseResult) with { ShowsAddress = false, InterruptedBeforeText = InterruptedBefore },
            RunAsync, cancellation));
        return command;

        async Task<int> RunAsync(CommandContext context, CancellationToken cancellation)
        {
            var key = GroupKeyOption.ReadValue(context.ParseResult) is { } text ? GroupKey.FromSecret(text) : null;
            var timeout = context.ParseResult.GetValue(Wait) ?? TimeSpan.FromSeconds(30);
            await using var session = new ClusterSession(context, timeout, CollectionCommands.GetSecret(context.ParseResult), key);
            return await run(session, cancellation);
        }
    }

    /// <summary>Prints a table, or with <c>--json</c> one object per row.</summary>
    public static void PrintTable(ParseResult parseResult, string[] columns, List<string[]> rows)
    {
        // Rank 0 means that a column is never dropped to fit the table's width.
        var table = new TextTable([.. columns.Select(static column => (column.ToUpperInvariant(), 0))]);
        rows.ForEach(table.Add);
        var lines = parseResult.GetValue(NodeOptions.Json) ? rows.Select(FormatJsonObject) : table.RenderLines(int.MaxValue, rows.Count);
        foreach (var line in lines)
            parseResult.InvocationConfiguration.Output.WriteLine(line);

        string FormatJsonObject(string[] row) => "{" + string.Join(',', columns.Zip(row, FormatJsonProperty)) + "}";
        static string FormatJsonProperty(string name, string cell) => $"\"{name}\":{JsonText.Quote(cell)}";
    }

    /// <summary>Prints the risks and asks the operator to confirm, unless <c>--yes</c> was passed. Throws if the operator declines.</summary>
    public static async Task ConfirmAsync(ParseResult parseResult, IEnumerable<string> risks, CancellationToken cancellation)
    {
        var stderr = parseResult.InvocationConfiguration.Error;
        var confirmationWord = parseResult.CommandResult.Command.Name;
        foreach (var risk in risks)
            await stderr.WriteLineAsync($"- {risk}", CancellationToken.None);
        if (parseResult.GetValue(Yes))
            return;
        await stderr.WriteLineAsync($"To continue, type '{confirmationWord}':", CancellationToken.None);

        // Reading the console cannot be canceled, so read on another thread and cancel only the wait.
        var answer = await Task.Run(Console.In.ReadLine, cancellation).WaitAsync(cancellation);
        if (answer?.Trim() != confirmationWord)
            throw new ToolException("the change was not confirmed, so nothing was changed; use --yes in scripts");
    }

    /// <summary>Sends a request for one group. Prints a failure instead of throwing, so that the other groups are still repaired.</summary>
    public static async Task<bool> TrySendRequestAsync(CommandContext context, MemberReport group, Func<Task<string?>> request)
    {
        string? problem;
        try
        {
            problem = await request() is { } rejectionReason ? $"was not changed: {rejectionReason}" : null;
        }
        catch (Exception error) when (error is LinkException or MosaikTimeoutException)
        {
            problem = $"may or may not have been changed: {error.Message}";
        }

        if (problem is not null)
            await context.ParseResult.InvocationConfiguration.Error.WriteLineAsync($"mosaik: {group.DisplayName} {problem}");
        return problem is null;
    }
}
