using System.IO.Pipelines;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;
using Mosaik.Cli.Consoles.Windows;

namespace Mosaik.Cli.Consoles;

/// <summary>The standard streams and signals of the process on Linux and macOS. A subclass implements Windows.</summary>
internal class SystemConsole
{
    private const int StdoutDescriptor = 1;
    private const int BrokenPipe = 32; // EPIPE
    private const int TerminalClosed = 5; // EIO on a terminal

    public static SystemConsole Current { get; } = OperatingSystem.IsWindows() ? new WindowsConsole() : new SystemConsole();

    /// <summary>The signals that request a graceful shutdown: Ctrl+C, a service manager's stop, and a closed terminal.</summary>
    public virtual IReadOnlyList<PosixSignal> StopSignals => [PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGHUP];

    /// <summary>Whether a carriage return before the line feed is part of the line ending.</summary>
    public virtual bool UsesCrLf => false;

    public virtual Encoding ErrorEncoding => Console.Error.Encoding;

    /// <summary>Called once, before anything is read or written.</summary>
    public virtual void Initialize()
    {
        // Unix terminals need no setup.
    }

    public virtual void RestoreSettings()
    {
        // Nothing was changed.
    }

    /// <summary>Enables escape sequences on stdout. Returns false if the terminal does not support them.</summary>
    public virtual bool TryEnableEscapeSequences() => true;

    /// <summary>Whether the OS terminates the process as soon as the signal's handler returns.</summary>
    public virtual bool TerminatesAfterHandler(PosixSignal signal) => false;

    /// <summary>Opens stdin. Keyboard input is returned as UTF-8.</summary>
    public virtual PipeReader OpenInput() =>
        PipeReader.Create(Console.OpenStandardInput(), new StreamPipeReaderOptions(bufferSize: 64 * 1024));

    /// <summary>Opens stdout through <see cref="Console"/>. A terminal interprets the bytes as UTF-8.</summary>
    public virtual Stream OpenOutput() => Console.OpenStandardOutput();

    /// <summary>Returns the OS handle of stdout. Disposing the handle does not close stdout.</summary>
    public virtual SafeFileHandle GetOutputHandle() => new(StdoutDescriptor, ownsHandle: false);

    public virtual bool IsOutputClosedError(IOException error) =>
        error.HResult == BrokenPipe || (error.HResult == TerminalClosed && !Console.IsOutputRedirected && !Console.IsInputRedirected);
}
