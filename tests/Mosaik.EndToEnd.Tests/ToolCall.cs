using Mosaik.Cli;

namespace Mosaik.EndToEnd.Tests;

/// <summary>
/// One in-process run of the <c>mosaik</c> CLI, about 100 times cheaper than a process. Use it to test usage, help, identities and exit
/// codes. It does not capture what commands with a node write directly to stdout.
/// </summary>
internal sealed record ToolCall(int ExitCode, string Output, string Errors)
{
    /// <summary>Each run of the CLI has this switch unless its test sets the variable, because the tests' nodes have no key and no disk.</summary>
    public const string RustCompatibleVariable = "MOSAIK_RUST_COMPATIBLE";

    // The parser builds parts of its commands when they are first needed.
    private static readonly Lock Parser = new();

    // Keeps the nodes' logs out of the test output.
    static ToolCall() => Console.SetError(TextWriter.Null);

    public static Task<ToolCall> RunAsync(params string[] arguments) => RunAsync([], arguments);

    /// <summary>Runs the CLI until it exits.</summary>
    /// <param name="variables">Its environment.</param>
    /// <param name="arguments">Its command line.</param>
    /// <param name="isInterrupted">Whether it gets a signal when it writes its first line on stderr, such as its address.</param>
    public static async Task<ToolCall> RunAsync(Dictionary<string, string> variables, string[] arguments, bool isInterrupted = false)
    {
        using var stop = new CancellationTokenSource();
        await using var output = new StringWriter { NewLine = "\n" };
        await using var errors = new Lines(isInterrupted ? stop : null) { NewLine = "\n" };
        variables = new(variables);
        variables.TryAdd(RustCompatibleVariable, "true");
        Task<int> run;
        lock (Parser)
            run = Program.RunAsync(arguments, variables, output, errors, stop.Token);
        return new ToolCall(await run.WaitAsync(BusyMachine.Timeout), output.ToString(), errors.ToString().TrimEnd('\n'));
    }

    private sealed class Lines(CancellationTokenSource? stop) : StringWriter
    {
        public override Task WriteLineAsync(string? value) => WriteLineAsync(value.AsMemory());

        public override async Task WriteLineAsync(ReadOnlyMemory<char> buffer, CancellationToken cancellationToken = default)
        {
            await base.WriteLineAsync(buffer, cancellationToken);
            stop?.Cancel();
        }
    }
}
