@echo off
rem Starts a node from this folder. It is Interlok's start script with understudy.exe in place of java.
rem Arguments are passed on: start.bat -Dnode.id=node-2 -Ddata.dir=data\node-2
setlocal EnableDelayedExpansion
set "ADAPTRIS_HOME=%~dp0."
cd /d "%ADAPTRIS_HOME%"

set ASPECT_OPTIONS=-Dorg.aspectj.weaver.loadtime.configuration=META-INF/profiler-aop.xml

rem The folders of the class path are searched for configuration files. Jars are ignored.
set "CLASSPATH=%ADAPTRIS_HOME%\config"
for %%H in (lib\*.jar) do set "CLASSPATH=!CLASSPATH!;%%H"

bin\understudy.exe -cp "%CLASSPATH%" -javaagent:lib/aspectjweaver-1.7.4.jar %ASPECT_OPTIONS% -Xmx1024m %* com.adaptris.core.management.SimpleBootstrap bootstrap.properties
exit /b %ERRORLEVEL%
