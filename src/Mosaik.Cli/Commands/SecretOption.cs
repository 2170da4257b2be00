using System.CommandLine;
using System.Text;

namespace Mosaik.Cli.Commands;

/// <summary>
/// An option whose value is a secret and is never printed. Command lines are visible to all users of a host, so the value can also be read
/// from a file (<c>--NAME-file</c>). Both the value and the file path can be set with environment variables.
/// </summary>
internal sealed class SecretOption
{
    private const int MaxCharacters = 4096;

    private readonly Func<string, string> _read;

    /// <param name="name">The name of the option.</param>
    /// <param name="variable">The environment variable for the value. The variable for the file path adds <c>_FILE</c>.</param>
    /// <param name="read">Validates and normalizes the value, or throws <see cref="FormatException"/>.</param>
    /// <param name="description">The help text.</param>
    /// <param name="aliases">Other names of the option.</param>
    public SecretOption(string name, string variable, Func<string, string> read, string description, params string[] aliases)
    {
        (Variable, _read) = (variable, read);
        Text = new(name, aliases)
        {
            HelpName = "TEXT",
            Description = $"{description} Other users can see the command line, so prefer {name}-file or the "
                + $"environment variable {variable}.",
            CustomParser = result => NodeOptions.Read(result, result.Tokens[0].Value, read), // the option requires one value
        };
        File = new($"{name}-file")
        {
            HelpName = "FILE",
            Description = $"A file that contains the value of {name}. Environment variable: {variable}_FILE.",
            Validators = { NodeOptions.NotEmpty },
        };
    }

    public Option<string?> Text { get; }

    public Option<string?> File { get; }

    public string Variable { get; }

    public void AddTo(Command command)
    {
        command.Options.Add(Text);
        command.Options.Add(File);
        command.Validators.Add(result =>
        {
            if (result.GetResult(Text) is not null && result.GetResult(File) is not null)
                result.AddError($"{Text.Name} and {File.Name} cannot be used together");
        });
    }

    /// <summary>Returns the value, or null if none is given. Call it only once, because the file may be a pipe.</summary>
    /// <exception cref="UsageException">The file cannot be read, or its content is invalid.</exception>
    public string? ValueOf(ParseResult parsed)
    {
        if (parsed.GetValue(File) is not { } path)
            return parsed.GetValue(Text);
        try
        {
            var text = _read(ReadFile(path));
            return text.Any(static c => c is '\n' or '\r') ? throw new FormatException(
                "The file must contain a single line.")
                : text.Any(static c => c is '\0' or '\uFFFD') ? throw new FormatException(
                    "The file is not UTF-8 text; convert it with iconv.")
                : text;
        }
        catch (Exception error) when (error is FormatException or IOException or UnauthorizedAccessException)
        {
            throw new UsageException($"{File.Name} {path}: {(Directory.Exists(path) ? "The path is a directory, not a file." : error.Message)}");
        }
    }

    /// <summary>Reads UTF-8 unless a byte order mark specifies another encoding, which is common on Windows.</summary>
    private static string ReadFile(string path)
    {
        using var reader = new StreamReader(path, Encoding.UTF8, detectEncodingFromByteOrderMarks: true);
        var text = new char[MaxCharacters + 1];
        var length = reader.ReadBlock(text);
        return length <= MaxCharacters
            ? new string(text, 0, length)
            : throw new FormatException($"The file must contain at most {MaxCharacters} characters.");
    }
}
