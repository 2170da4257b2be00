using System.CommandLine;
using System.Text.Json;
using Mosaik.Cli.Collections;
using Mosaik.Cli.Groups;
using Mosaik.Codecs.Json;
using Mosaik.Functions.Protocol;
using Mosaik.Hosting.Settings;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik call</c>: calls a function once, and converts between JSON and the format and types that a handler describes.</summary>
internal static class CallCommand
{
    private const string Base64Prefix = "base64:";

    private static readonly Argument<string> Name = GroupCommands.CreateNonEmptyArgument("FUNCTION", "The name of the function, or its id in 64 hexadecimal digits.");

    private static readonly Argument<string?> Request = new("REQUEST")
    {
        Description = "The request as JSON, or as base64:BYTES. Omit it if the function has no request.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private static readonly Option<TimeSpan?> Wait = NodeOptions.CreateTimeoutOption("--wait", "The longest time to wait for a handler. Default: 15s.");
    private static readonly Option<TimeSpan?> CallTimeout = NodeOptions.CreateTimeoutOption("--timeout", "The longest time that the call may take. Default: 30s.");
    private static readonly Option<string?> RequestType = CreateTypeOption("request"), ResponseType = CreateTypeOption("response");

    public static Command Create()
    {
        var command = new Command("call", "Calls a function at most once, and prints its response as JSON.")
        {
            Name, Request, NodeOptions.Network, Wait, CallTimeout, RequestType, ResponseType,
        };
        NodeOptions.AddTo(command, hasDataOption: false);
        command.SetAction(static (parseResult, cancellation) =>
        {
            // The node joins the network instead of observing it, because a Rust handler accepts only callers that are in its catalog.
            var settings = NodeSettings.FromCommandLine(parseResult) with { ShowsAddress = false, InterruptedBeforeText = "the reply arrived; the call may have run" };
            return CommandContext.RunAsync(parseResult, settings, RunAsync, cancellation);
        });
        return command;
    }

    private static Option<string?> CreateTypeOption(string message) => new Option<string?>($"--{message}-type")
    {
        Description = $"The type of the {message}, for a handler that does not describe its types, such as a Rust handler.",
    }.AcceptOnlyFromAmong(TextType.BuiltInNames);

    private static async Task<int> RunAsync(CommandContext context, CancellationToken cancellation)
    {
        var arguments = context.ParseResult;
        var name = arguments.GetRequiredValue(Name);
        RecentNames.Add(UniqueId.From(name), name); // errors then show the name instead of the id
        var signature = await DescribeAsync(context, name, cancellation);
        var isJson = signature.Format == DatumFormat.Json().Name;
        var request = Encode(arguments.GetValue(Request), CreateTranscoder(signature.Request, arguments.GetValue(RequestType)), isJson);
        var (isError, body) = await context.Network.Functions.CallRawAsync(
            UniqueId.From(name), signature.Format, request, arguments.GetValue(CallTimeout) ?? TimeSpan.FromSeconds(30), cancellation);

        var transcoder = isError ? CreateTranscoder(signature.Error, null) : CreateTranscoder(signature.Response, arguments.GetValue(ResponseType));
        var json = body.Length == 0 || (isJson && body.AsSpan().SequenceEqual("null"u8)) ? "null" : transcoder.ToJson(body);
        var text = json is null ? Convert.ToBase64String(body) : JsonText.EscapeForTerminal(json);
        var (field, plainText) = (isError ? "error" : "response", json is null ? Base64Prefix + text : text);
        if (context.IsJsonOutput)
            await arguments.InvocationConfiguration.Output.WriteLineAsync(json is null ? $$"""{"{{field}}Base64":"{{text}}"}""" : $$"""{"{{field}}":{{text}}}""",
                CancellationToken.None);
        else if (!isError && body.Length > 0)
            await arguments.InvocationConfiguration.Output.WriteLineAsync(plainText, CancellationToken.None);
        return isError ? throw new ToolException($"the function '{name}' returned an error: {plainText}") : ExitCode.Success;

        JsonTranscoder CreateTranscoder(Layout? layout, string? type) =>
            JsonTranscoder.Create((isJson ? DatumFormat.Json().WireName : TextType.Find(type ?? "")?.WireName) ?? "", "datum", layout);
    }

    private static async Task<FunctionSignature> DescribeAsync(CommandContext context, string name, CancellationToken cancellation)
    {
        var maxWait = context.ParseResult.GetValue(Wait) ?? TimeSpan.FromSeconds(15);
        try
        {
            return await context.Network.Functions.DescribeAsync(UniqueId.From(name), maxWait, cancellation);
        }
        catch (TimeoutException)
        {
            if (context.Network.Discovery.Catalog.PeersCount == 0)
                throw await SeedDiagnostics.CreateNoPeersErrorAsync(context, maxWait, cancellation);
            var problem = context.Network.Functions.GetSnapshot().Callers.FirstOrDefault()?.Problem;
            throw new ToolException(
                $"the function '{name}' was not called, because no handler was available within {DurationText.Format(maxWait)}; 'mosaik top' lists the functions. {problem}");
        }
    }

    private static byte[] Encode(string? text, JsonTranscoder transcoder, bool isJson)
    {
        try
        {
            if (text is null)
                return [];
            if (text.StartsWith(Base64Prefix, StringComparison.Ordinal))
                return Convert.FromBase64String(text[Base64Prefix.Length..]);
            if (transcoder == JsonTranscoder.Opaque)
                throw new FormatException("the handler describes no request type; omit the request, add --request-type, or give base64:BYTES");
            using var json = JsonText.Parse(text);
            return isJson && json.RootElement.ValueKind == JsonValueKind.Null ? "null"u8.ToArray() : transcoder.FromJson(json.RootElement);
        }
        catch (FormatException error)
        {
            throw new ToolException($"the request is invalid, so the function was not called: {error.Message}");
        }
    }
}
