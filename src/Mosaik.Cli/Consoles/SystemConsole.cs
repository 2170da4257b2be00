using System.IO.Pipelines;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;
using Mosaik.Cli.Consoles.Windows;

namespace Mosaik.Cli.Consoles;

/// <summary>The standard streams and the signals of a process, as Linux and macOS have them. Windows overrides what it has otherwise.</summary>
internal class SystemConsole
{
    private const int DescriptorOfOutput = 1;
    private const int BrokenPipe = 32; // EPIPE
    private const int TerminalGone = 5; // EIO, where no file is involved

    /// <summary>That of the system which this process runs on.</summary>
    public static SystemConsole Own { get; } = OperatingSystem.IsWindows() ? new WindowsConsole() : new SystemConsole();

    /// <summary>What asks for a graceful end: Ctrl+C, a service manager, a terminal that is closed.</summary>
    public virtual IReadOnlyList<PosixSignal> StopSignals => [PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGHUP];

    /// <summary>Whether a carriage return before the line feed belongs to the end of a line, and not to its text.</summary>
    public virtual bool EndsLinesWithReturn => false;

    /// <summary>What messages for people are written in.</summary>
    public virtual Encoding ErrorEncoding => Console.Error.Encoding;

    /// <summary>Called once, before anything is read or written.</summary>
    public virtual void Prepare()
    {
        // The terminal says itself what it takes.
    }

    /// <summary>Leaves the terminal as it was found.</summary>
    public virtual void Restore()
    {
        // Nothing was changed.
    }

    /// <summary>Has the terminal of stdout obey escape sequences; false if it would show them.</summary>
    public virtual bool TryUseEscapes() => true;

    /// <summary>Whether the system ends the process as soon as the handler of a signal returns.</summary>
    public virtual bool EndsAfterHandler(PosixSignal signal) => false;

    /// <summary>Standard input. What is typed comes as UTF-8.</summary>
    public virtual PipeReader OpenInput() =>
        PipeReader.Create(Console.OpenStandardInput(), new StreamPipeReaderOptions(bufferSize: 64 * 1024));

    /// <summary>Standard output as <see cref="Console"/> has it. A terminal shows the bytes as UTF-8.</summary>
    public virtual Stream OpenOutput() => Console.OpenStandardOutput();

    /// <summary>Standard output as the system has it; it is not closed with the handle.</summary>
    public virtual SafeFileHandle OutputHandle() => new(DescriptorOfOutput, ownsHandle: false);

    /// <summary>Whether a write failed because nobody reads any more.</summary>
    public virtual bool HasNoReader(IOException error) =>
        error.HResult == BrokenPipe || (error.HResult == TerminalGone && !Console.IsOutputRedirected && !Console.IsInputRedirected);
}
