using System.CommandLine;
using System.Text;

namespace Mosaik.Cli.Commands;

/// <summary>
/// An option whose value is a secret and is never printed. Command lines are visible to all users of a host, so the value can also be read
/// from a file (<c>--NAME-file</c>). The environment variable <paramref name="variable"/> sets the value or, with the suffix <c>_FILE</c>,
/// the file path. <paramref name="parse"/> validates and normalizes the value, or throws <see cref="FormatException"/>.
/// </summary>
internal sealed class SecretOption(string name, string variable, Func<string, string> parse, string description, params string[] aliases)
{
    private const int MaxCharacters = 4096;

    public Option<string?> ValueOption { get; } = new(name, aliases)
    {
        HelpName = "TEXT",
        Description = $"{description} Other users can see the command line, so prefer {name}-file or the "
            + $"environment variable {variable}.",
        CustomParser = result => NodeOptions.ParseValue(result, result.Tokens[0].Value, parse), // the option requires one value
    };

    public Option<string?> FileOption { get; } = new($"{name}-file")
    {
        HelpName = "FILE",
        Description = $"A file that contains the value of {name}. Environment variable: {variable}_FILE.",
        Validators = { NodeOptions.ValidateNotEmpty },
    };

    public string VariableName => variable;

    public void AddTo(Command command)
    {
        command.Options.Add(ValueOption);
        command.Options.Add(FileOption);
        command.Validators.Add(result =>
        {
            if (result.GetResult(ValueOption) is not null && result.GetResult(FileOption) is not null)
                result.AddError($"{ValueOption.Name} and {FileOption.Name} cannot be used together");
        });
    }

    /// <summary>Returns the value, or null if none is given. Call it only once, because the file may be a pipe.</summary>
    /// <exception cref="UsageException">The file cannot be read, or its content is invalid.</exception>
    public string? ReadValue(ParseResult parseResult)
    {
        if (parseResult.GetValue(FileOption) is not { } path)
            return parseResult.GetValue(ValueOption);
        try
        {
            var text = parse(ReadFile(path));
            return text.AsSpan().ContainsAny('\n', '\r') ? throw new FormatException("The file must contain a single line.") : text;
        }
        catch (Exception error) when (error is FormatException or IOException or UnauthorizedAccessException or DecoderFallbackException)
        {
            // A decoder's own message would reveal bytes of the secret.
            var problem = error is DecoderFallbackException ? "The file is not UTF-8 text; convert it with iconv." : error.Message;
            throw new UsageException($"{FileOption.Name} {path}: {(Directory.Exists(path) ? "The path is a directory, not a file." : problem)}");
        }
    }

    /// <summary>Reads UTF-8 unless a byte order mark specifies another encoding, which is common on Windows.</summary>
    private static string ReadFile(string path)
    {
        using var reader = new StreamReader(path, new UTF8Encoding(encoderShouldEmitUTF8Identifier: true, throwOnInvalidBytes: true), detectEncodingFromByteOrderMarks: true);
        var text = new char[MaxCharacters + 1];
        var length = reader.ReadBlock(text);
        if (text.AsSpan(0, length).Contains('\0'))
            throw new DecoderFallbackException(); // UTF-16 without a byte order mark can be valid UTF-8
        return length <= MaxCharacters
            ? new string(text, 0, length)
            : throw new FormatException($"The file must contain at most {MaxCharacters} characters.");
    }
}
