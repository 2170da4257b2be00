using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace Mosaik.Hosting.Driver;

/// <summary>What a host may have among its services, and what is taken where it has not.</summary>
internal static class HostServices
{
    extension(IServiceProvider provider)
    {
        /// <summary>The clock of pauses and time-outs.</summary>
        public TimeProvider Clock => provider.GetService<TimeProvider>() ?? TimeProvider.System;

        /// <summary>Where hosting logs.</summary>
        public ILogger Logger => provider.GetService<ILoggerFactory>()?.CreateLogger("Mosaik.Hosting") ?? NullLogger.Instance;

        /// <summary>How long services may take to stop; it may be infinite.</summary>
        public TimeSpan ShutdownTimeout => (provider.GetService<IOptions<HostOptions>>()?.Value ?? new HostOptions()).ShutdownTimeout;
    }
}
