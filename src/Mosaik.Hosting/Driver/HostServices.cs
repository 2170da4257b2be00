using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace Mosaik.Hosting.Driver;

/// <summary>Resolves optional host services, with a default for each.</summary>
internal static class HostServices
{
    extension(IServiceProvider provider)
    {
        /// <summary>The clock for delays and timeouts.</summary>
        public TimeProvider Clock => provider.GetService<TimeProvider>() ?? TimeProvider.System;

        public ILogger Logger => provider.GetService<ILoggerFactory>()?.CreateLogger("Mosaik.Hosting") ?? NullLogger.Instance;

        /// <summary>How long services may take to stop; it may be infinite.</summary>
        public TimeSpan ShutdownTimeout => (provider.GetService<IOptions<HostOptions>>()?.Value ?? new HostOptions()).ShutdownTimeout;
    }
}
