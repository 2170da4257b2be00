using System.CommandLine;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik completion</c>: prints a shell completion script, which calls the CLI for its suggestions.</summary>
internal static class CompletionCommand
{
    private const string Bash = """
        _mosaik() {
            local IFS=$'\n'
            COMPREPLY=($(compgen -W "$(mosaik "[suggest:$COMP_POINT]" "$COMP_LINE" 2>/dev/null)" -- "${COMP_WORDS[COMP_CWORD]}"))
        }
        complete -F _mosaik mosaik
        """;

    private const string Zsh = """
        _mosaik() {
            local -a found=("${(@f)$(mosaik "[suggest:$CURSOR]" "$BUFFER" 2>/dev/null)}")
            compadd -a found
        }
        compdef _mosaik mosaik
        """;

    private const string PowerShell = """
        Register-ArgumentCompleter -Native -CommandName mosaik -ScriptBlock {
            param($word, $line, $cursor)
            mosaik "[suggest:$cursor]" "$line".PadRight($cursor) 2>$null | Where-Object { $_ -like "$word*" } |
                ForEach-Object { [System.Management.Automation.CompletionResult]::new($_) }
        }
        """;

    private static readonly Argument<string> Shell = new("shell") { Description = "The shell: bash, zsh or pwsh." };

    public static Command Create()
    {
        Shell.AcceptOnlyFromAmong("bash", "zsh", "pwsh");
        var command = new Command("completion", "Prints a shell completion script. Example: "
            + "eval \"$(mosaik completion bash)\".")
        {
            Shell,
        };
        command.SetAction(static parseResult =>
        {
            Console.WriteLine(parseResult.GetRequiredValue(Shell) switch
            {
                "bash" => Bash,
                "zsh" => Zsh,
                _ => PowerShell,
            });
            return ExitCode.Success;
        });
        return command;
    }
}
